# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# Behavior that is specific to Rack. RailsStoreTest repeats it with Rails' session object.
class RackStoreTest < Minitest::Test
  include Support

  DAY = 86_400

  def test_a_request_sets_its_own_lifetime_and_later_requests_keep_it
    browser = visitor(expire_after: 7200)
    browser.visit { |session| session['a'] = 1 }
    browser.visit { |session| session.options[:expire_after] = 14 * DAY }
    later = browser.visit(&:to_hash)
    assert_equal({ 'a' => 1 }, later.value)
    assert_equal 14, ((Time.parse(later.cookies.first[/expires=([^;]+)/i, 1]) - Time.now) / DAY).round
    assert_equal 14, (seconds_left(browser) / DAY).round
    browser.visit { |session| session.clear && session['b'] = 2 }
    assert_equal 2, (seconds_left(browser) / 3600).round
  end

  def test_an_error_that_the_app_handles_carries_the_new_id
    user = unique
    browser = logged_in(user)
    former_id = browser.id
    browser.visit('test.status' => 500) do |session, env|
      session.options[:renew] = true
      HoldfastSession.logout_everywhere(user, but: env)
    end
    refute_equal former_id, browser.id
    assert_equal user, browser.user
  end

  def test_max_age_sets_the_idle_timeout
    browser = visitor(max_age: 14 * DAY)
    browser.visit { |session| session['a'] = 1 }
    assert_equal 14, (seconds_left(browser) / DAY).round
  end

  def test_login_and_the_removal_of_its_key
    user = unique
    browser = visitor
    browser.visit { |session, env| (session['a'] = 1) && HoldfastSession.login(env, user) }
    assert_equal [{ 'a' => 1, 'user' => user }, 1], [browser.data, HoldfastSession.devices(user).size]
    thief = browser.copy
    browser.visit { |session| session.delete('user') }
    assert_equal [{ 'a' => 1 }, {}, []], [browser.data, thief.data, HoldfastSession.devices(user)]
  end

  def test_the_formats_of_devise_and_other_scopes_are_recognized
    id = unique
    { [:user, [[id], 'salt']] => id, [:admin, [[id], 'salt']] => "admin:#{id}", [:default, ['User', id]] => id,
      [:default, { id: }] => id }.each do |(scope, value), name|
      visitor.visit { |_, env| env['warden'].set_user(value, scope:) }
      assert_equal 1, HoldfastSession.logout_everywhere(name).count, value
    end
  end

  def test_the_hook_of_earlier_releases_still_names_the_user
    user = unique
    browser = visitor
    browser.visit { |_, env| env['warden'].set_user(unique) && HoldfastSession.login(env, user) }
    browser.visit { |session| session['a'] = 1 }
    assert_equal 1, HoldfastSession.logout_everywhere(user).count
  end

  def test_user_from_turns_an_assignment_into_a_login
    user = unique
    browser = visitor(user_from: ->(data) { data['user_id'] })
    browser.visit { |session| session[:a] = 1 }
    planted = browser.copy
    browser.visit { |session| session[:user_id] = user }
    assert_equal [{ 'a' => 1, 'user_id' => user }, {}], [browser.data, planted.data]
    assert_equal 1, HoldfastSession.logout_everywhere(user).count
  end

  def test_a_user_can_log_in_again_in_the_request_that_logs_them_out_everywhere
    user = unique
    browser = logged_in(user)
    browser.visit do |_, env|
      HoldfastSession.logout_everywhere(env['warden'].user)
      env['warden'].set_user(user)
    end
    assert_equal user, browser.user
  end

  def test_a_login_in_another_scope_does_not_undo_a_revocation
    user = unique
    browser = logged_in(user)
    browser.visit do |_, env|
      HoldfastSession.logout_everywhere(env['warden'].user)
      env['warden'].set_user(unique, scope: :admin)
    end
    assert_nil browser.user
  end

  def test_a_logout_survives_a_failed_request
    browser = logged_in(unique)
    assert_raises(RuntimeError) { browser.visit { |_, env| env['warden'].logout(:default).then { raise 'failure' } } }
    assert_nil browser.user
  end

  def test_drop_revokes_the_session_and_sends_no_cookie
    browser = logged_in(unique)
    assert_equal [[], nil], [browser.visit { |session| session.options[:drop] = true }.cookies, browser.user]
  end

  def test_a_rejected_login_does_not_store_the_identity
    user = unique
    logged_in(user)
    browser = visitor(limit: 1, limit_policy: :reject)
    browser.visit { |session| session['a'] = 1 }
    result = browser.visit do |_, env|
      assert_raises(Holdfast::Sessions::SessionLimitError) { env['warden'].set_user(user) }
      env['warden'].user
    end
    assert_equal [nil, [], { 'a' => 1 }], [result.value, result.cookies, browser.data]
  end

  def test_an_outage_response_carries_the_new_id_but_not_the_login
    user = unique
    browser = visitor
    browser.visit { |session| session['a'] = 1 }
    result = failing('SESSION.SET') do
      browser.visit do |session, env|
        env['warden'].set_user(user)
        HoldfastSession.logout_everywhere(user, but: env)
        session['a'] = 2
      end
    end
    assert_equal [503, '2', { 'a' => 1 }], [result.status, result.headers['retry-after'], browser.data]
  end

  def test_an_outage_is_reported_even_if_the_framework_rescued_it
    browser = logged_in(unique)
    result = failing('SESSION.GET') do
      browser.visit('test.status' => 500) { |session| assert_raises(Redis::CommandError) { session['a'] } }
    end
    assert_equal [503, []], [result.status, result.cookies]
  end

  def test_remember_me_cookies_and_tokens
    counts = []
    user = unique
    options = { remember_cookies: ['remember'], on_revoke: ->(name) { counts << HoldfastSession.devices(name).size } }
    browser = logged_in(user, **options)
    result = browser.visit({ 'HTTP_COOKIE' => "sid=#{browser.id}; remember=1" }, &:destroy)
    assert_match(/\Aremember=;.*1970/, result.cookies.join)
    logged_in(user, **options)
    HoldfastSession.logout_everywhere(user)
    assert_equal [1], counts
  end

  def test_wardens_failures_are_counted
    user = unique
    assert_equal 401, visitor(failed_login_user: ->(_) { user }).visit { throw :warden }.status
    assert_equal 2, HoldfastSession.count_failed_login(user)
  end

  def test_a_malformed_client_address_is_ignored
    assert_equal 200, visitor.visit('REMOTE_ADDR' => '1.2.3') { |session| session['a'] = 1 }.status
  end

  def test_contradictory_forwarding_headers_are_ignored
    browser = Visitor.new(ActionDispatch::RemoteIp.new(app))
    headers = { 'HTTP_CLIENT_IP' => '192.0.2.1', 'HTTP_X_FORWARDED_FOR' => '192.0.2.2' }
    assert_equal 200, browser.visit(headers) { |session| session['a'] = 1 }.status
  end

  def test_login_failed_accepts_any_name_from_a_form
    app
    assert_equal([0, 0, 0, 1], [nil, '', '*', unique + ('€' * 300)].map { HoldfastSession.count_failed_login(_1) })
  end

  def test_false_is_not_a_user
    browser = visitor(user_from: ->(data) { data.key?('name') && data['name'] })
    browser.visit { |session| session.update(name: unique, a: 1) }
    browser.visit { |session| session.delete('name') }
    assert_empty HoldfastSession.devices('false')
  end

  def test_migration_leaves_a_session_that_is_too_large
    migrating = app(migrate: { namespace: 'old' })
    id = Rack::Session::SessionId.new(unique)
    HoldfastSession.ask('SET', "old:#{id.private_id}", Marshal.dump({ a: 'x' * 4_200_000 }), 'EX', 600)
    assert_empty Visitor.new(migrating, id.public_id).data
    assert_equal 1, HoldfastSession.ask('EXISTS', "old:#{id.private_id}")
  end

  def test_migration_loads_only_the_private_id_and_leaves_what_it_cannot_decode
    migrating = app(migrate: { namespace: 'old' })
    good, bad, public_id = Array.new(3) { Rack::Session::SessionId.new(unique) }
    values = { good.private_id => Marshal.dump({ a: 1 }), bad.private_id => "\x04\bo:\x0cMissing\0",
               public_id.public_id => Marshal.dump({ a: 1 }) }
    values.each { |key, value| HoldfastSession.ask('SET', "old:#{key}", value, 'EX', 600) }
    ids = [good.private_id, good.public_id, bad.public_id, public_id.public_id]
    assert_equal([{}, { 'a' => 1 }, {}, {}], ids.map { Visitor.new(migrating, _1).data })
    assert_equal([0, 1, 1], values.keys.map { HoldfastSession.ask('EXISTS', "old:#{_1}") })
    assert_includes log.string, 'cannot decode a session'
  end
end

# The same tests with Rails' session object and cookie jar.
class RailsStoreTest < RackStoreTest
  def store_class = HoldfastRailsSession
end
