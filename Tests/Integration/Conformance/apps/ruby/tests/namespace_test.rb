# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# Two apps with equal user ids on one daemon.
class NamespaceTest < Minitest::Test
  include Support

  def url = ENV.fetch('APP_URL')

  def app(**options) = super(url:, **options)

  def test_no_cookie_limit_or_logout_crosses
    user = unique
    browsers = ['shop', 'blog', '-'].map { log_in(visitor(session_namespace: _1, limit: 1), user:, admin: user) }
    assert_equal([{}, {}], ['blog', '-'].map { browsers.first.copy(app(session_namespace: _1)).data })
    # The helper must use the request's app, not the newest one.
    assert_equal 1, browsers.first.visit { HoldfastSession.logout_everywhere("admin:#{user}").count }.value
    assert_equal([[nil, nil], [user, user], [user, user]], browsers.map { users(_1) })
  end

  def test_no_lock_crosses
    id = unique
    clients = %w[shop blog].map { HoldfastSession.configure(url:, session_namespace: _1) }
    clients.each { _1.create('{}', id:, idle: 60, absolute: 60) }
    tokens = clients.map { _1.lock(id) }
    assert_equal([1, 1], clients.zip(tokens).map { |client, token| client.unlock(id, token) })
  end

  def test_no_event_crosses
    seen = [unique, unique].to_h { [_1, []] }
    registrations = seen.map do |namespace, names|
      app(session_namespace: namespace) && HoldfastSession.on_revocation { names << _1.user }
    end
    wait_until { seen.values.none?(&:empty?) }
    2.times do |round|
      seen.each do |namespace, names|
        app(session_namespace: namespace) && HoldfastSession.logout_everywhere(user = "#{namespace}#{round}")
        wait_until { names.include?(user) }
      end
    end
    seen.each { |namespace, names| assert_equal %W[#{namespace}0 #{namespace}1], names.compact.uniq }
  ensure
    registrations&.each(&:cancel)
  end

  def test_a_mounted_app_does_not_inherit_the_session_of_another_namespace
    browser = logged_in(user = unique, session_namespace: 'shop')
    mounted = app(session_namespace: 'blog', key: 'blog')
    result = browser.visit do |_, env|
      mounted.call(env.update('test.page' => ->(session) { session.update(a: 1) }))
      env['test.value']
    end
    assert_equal [{ 'a' => 1 }, [user]], [result.value, browser.data.values]
  end
end

# The same tests with the in-memory backend.
class MemoryNamespaceTest < NamespaceTest
  def url = 'memory://'
end

# Automatic revocations in a shared namespace. Tests/Integration/Apps/rails covers their triggers in Devise.
class AppLabelTest < Minitest::Test
  include Support

  def revoke(user, visit = nil)
    Holdfast::Sessions::AutomaticRevocation.new(Holdfast::Sessions::Helpers.client, visit).revoke(user).count
  end

  def test_an_automatic_revocation_spares_other_apps_and_the_current_session
    [{}, { session_namespace: 'shop', namespace_since: Time.now + 3600 }].each do |options|
      log_in(visitor(key: 'other'), admin: admin = unique)
      foreign = HoldfastSession.devices(name = "admin:#{admin}").first
      HoldfastSession.ask('SESSION.CREATE', '{}', 'USER', name)
      kept, other = Array.new(2) { log_in(visitor(**options), user: unique, admin:) }
      assert_equal 2, kept.visit { |session, env| session.to_hash && revoke(name, env['holdfast.session']) }.value
      assert_equal [admin, nil], [users(kept).last, users(other).last]
      assert_includes HoldfastSession.devices(name).map { _1[:handle] }, foreign[:handle]
      assert_match(/\A\{"app":"rack:\h{8}"\}\z/, foreign[:meta])
    end
  end

  # Returns a visitor for each kind of previous store.
  def migrating(data, **options)
    id = Rack::Session::SessionId.new(unique)
    HoldfastSession.ask('SET', "rack:session:#{id.private_id}", Marshal.dump(data), 'EX', 600)
    [Visitor.new(app(migrate: true, **options), id.public_id),
     Visitor.new(app(fallback: ->(*) { { data: } }, since: Date.today, **options), unique)]
  end

  # Runs the action before the first command that has this argument.
  def just_before(argument, action, &)
    pending = [action]
    intercepting(lambda do |command, send|
      pending.pop&.call if command.include?(argument)
      send.call
    end, &)
  end

  def test_only_the_apps_own_sessions_are_barred_from_migration
    app
    ['', 'admin:'].each do |scope|
      id = unique
      HoldfastSession.ask('SESSION.CREATE', '{}', 'USER', scope + id, 'META', '{"app":"flask:00000000"}')
      data = { 'warden.user.user.key' => id, 'warden.user.admin.key' => id }
      assert_equal([[id, id]] * 2, migrating(data).map { users(_1) })
      revoke(scope + id)
      assert_equal [{}, {}], migrating(data).map(&:data)
      assert_equal([[id, id]] * 2, migrating(data, url: "unix://#{ENV.fetch('APP_URL')}?db=5").map { users(_1) })
    end
  end

  def test_a_revocation_covers_a_concurrent_migration
    logged_in(user = unique, key: 'other')
    browser = migrating({ 'warden.user.default.key' => user }).last
    assert_nil just_before('META', -> { revoke(user) }) { browser.user }
  end

  def test_a_revocation_covers_a_concurrent_migration_that_is_not_confirmed
    %w[UNREPLICATED UNCERTAIN].each do |code|
      logged_in(user = unique, key: 'other')
      browser = migrating({ 'warden.user.default.key' => user }).last
      unconfirmed = lambda do |command, send|
        next send.call unless command.include?('META')

        revoke(user) && send.call && raise(Redis::CommandError, "#{code} x")
      end
      assert_equal 503, intercepting(unconfirmed) { browser.visit(&:to_hash).status }
      assert_nil browser.user
    end
  end

  def test_a_revocation_covers_a_concurrent_rotation
    logged_in(user = unique, key: 'other')
    browser = logged_in(user)
    just_before('SESSION.KILL', -> { browser.visit { |session| session.options[:renew] = true } }) { revoke(user) }
    assert_nil browser.user
  end

  def test_labels_do_not_matter_in_a_namespace
    logged_in(user = unique, session_namespace: 'shop', key: 'former')
    app(session_namespace: 'shop')
    assert_equal 1, revoke(user)
    refute_includes log.string, 'another app'
  end

  def test_a_revocation_warns_if_it_skips_the_sessions_of_another_app
    logged_in(user = unique, key: 'other')
    app
    revoke(user)
    assert_includes log.string, 'the same session_namespace'
  end

  def test_closing_an_account_always_revokes_and_waits_during_an_adoption
    logged_in(user = unique)
    cases = [[unique, {}], [user, {}], [unique, { migrate: true }], [unique, { fallback: proc {}, since: Date.today }],
             [unique, { session_namespace: 'shop', namespace_since: Date.today }]]
    logouts = cases.map do |name, options|
      app(**options)
      sent = []
      intercepting(->(command, send) { sent.concat(command) && send.call }) do
        Holdfast::Sessions::AutomaticRevocation.new(Holdfast::Sessions::Helpers.client, nil).revoke_closed(name)
      end
      [sent.count('SESSION.LOGOUTALL'), sent.count('NOWAIT')]
    end
    assert_equal [[1, 1], [1, 1], [1, 0], [1, 0], [1, 0]], logouts
  end

  def test_an_overloaded_list_does_not_lose_the_revocation
    logged_in(user = unique)
    assert_equal 1, failing('SESSION.LIST', 'OVERLOADED x') { revoke(user) }
  end

  def test_an_outage_of_the_list_is_logged_and_spares_other_apps
    logged_in(user = unique, key: 'other')
    app
    assert_raises(Holdfast::Sessions::UnavailableError) { failing('SESSION.LIST') { revoke(user) } }
    assert_includes log.string, 'SESSION.LIST failed'
    assert_equal 1, HoldfastSession.devices(user).size
  end
end
