# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'minitest/mock'
require 'open3'
require 'timeout'
require_relative 'support'

# The middleware together with the rest of an app: failing pages, several logins, models and lookups.
class RackAppTest < Minitest::Test
  include Support

  Member = Struct.new(:id) { def to_key = [id] }
  Mapping = Struct.new(:to, :rememberable?)
  Remembered = Struct.new(:remember_created_at, :forgotten) { def forget_me! = (self.forgotten = true) }
  Finder = Struct.new(:records) { def get(id) = records[id] }

  # Provides the part of Devise that the gem reads.
  def with_devise(**mappings)
    Object.const_set(:Devise, Struct.new(:mappings, :default_scope).new(mappings, mappings.keys.first))
    yield
  ensure
    Object.send(:remove_const, :Devise)
  end

  def test_a_login_is_not_stored_without_the_later_changes
    browser = visitor(limit: 5, limit_policy: :reject)
    browser.visit { |session| session['cart'] = 7 }
    assert_raises(RuntimeError) { browser.visit { |_, env| env['warden'].set_user(unique) && raise('failure') } }
    assert_equal({ 'cart' => 7 }, browser.data)
    failing('SESSION.SET') { browser.visit { |session, env| env['warden'].set_user(unique) && session['mark'] = 1 } }
    assert_equal %w[cart mark warden.user.default.key], browser.data.keys.sort
  end

  def test_a_failed_login_does_not_stay_in_the_device_list
    user = unique
    assert_raises(RuntimeError) do
      visitor.visit { |_, env| env['warden'].set_user(user) && HoldfastSession.devices(user, current: env) && raise }
    end
    assert_empty HoldfastSession.devices(user)
  end

  def test_a_helper_stores_no_part_of_a_failed_request
    browser = logged_in(user = unique)
    assert_raises(RuntimeError) do
      browser.visit { |session, env| (session['a'] = 1) && HoldfastSession.devices(user, current: env) && raise('x') }
    end
    assert_equal [nil, user], [browser.data['a'], browser.user]
  end

  def test_every_scope_can_be_revoked
    [{}, { url: 'memory://' }, { limit: 1, limit_policy: :reject }].product([0, 1]) do |options, revoked|
      ids = [unique, unique]
      names = [ids[0], "admin:#{ids[1]}"]
      browser = log_in(visitor(**options), user: ids[0], admin: ids[1])
      browser.visit { |session| session.options[:renew] = true }
      assert_equal [ids, 2], [users(browser), browser.data.size]
      assert_equal [1, [nil, nil]], [HoldfastSession.logout_everywhere(names[revoked]).count, users(browser)]
    end
  end

  def test_a_second_scope_has_its_own_current_device
    admin = unique
    browser, other = Array.new(2) { log_in(visitor, user: unique, admin:) }
    result = browser.visit do |_, env|
      [HoldfastSession.devices("admin:#{admin}", current: env).count { _1[:current] },
       HoldfastSession.logout_everywhere("admin:#{admin}", but: env).count]
    end
    assert_equal [[1, 1], admin, nil], [result.value, users(browser).last, users(other).last]
  end

  def test_the_logout_of_one_scope_leaves_the_other_indexed
    { user: [0, 1], admin: [1, 0] }.each do |scope, counts|
      user = unique
      browser = log_in(visitor, user:, admin: user)
      browser.visit { |_, env| env['warden'].logout(scope) }
      assert_equal(counts, [user, "admin:#{user}"].map { HoldfastSession.devices(_1).size })
      assert_equal counts.map { user if _1 == 1 }, users(browser)
    end
  end

  def test_the_logout_of_the_first_scope_does_not_undo_the_revocation_of_the_second
    browser = log_in(visitor, user: unique, admin: admin = unique)
    browser.visit do |session, env|
      session.to_hash
      HoldfastSession.logout_everywhere("admin:#{admin}")
      env['warden'].logout(:user)
    end
    assert_equal [nil, nil], users(browser)
  end

  def test_an_exception_does_not_undo_the_logout_of_one_scope
    %i[user admin].product([RuntimeError, NotImplementedError]) do |scope, error|
      browser = log_in(visitor, user: unique, admin: unique)
      assert_raises(error) { browser.visit { |_, env| [env['warden'].logout(scope), raise(error)] } }
      assert_equal [nil, nil], users(browser)
    end
  end

  def test_a_rejected_login_does_not_undo_the_logout_of_one_scope
    log_in(visitor, admin: admin = unique)
    browser = log_in(visitor(limit: 1, limit_policy: :reject), user: user = unique, admin: unique)
    browser.visit do |_, env|
      env['warden'].logout(:admin)
      assert_raises(Holdfast::Sessions::SessionLimitError) { env['warden'].set_user(admin, scope: :admin) }
    end
    assert_equal [user, nil], users(browser)
  end

  def test_another_address_cannot_end_a_session_with_a_bound_second_scope
    [{}, { url: 'memory://' }].each do |options|
      browser = log_in(visitor(**options), user: user = unique).copy(app(bind: :enforce, lock: true, **options))
      log_in(browser, admin: admin = unique)
      elsewhere = browser.copy.visit('REMOTE_ADDR' => '192.0.2.1') { |session| (session['a'] = 1) && session.to_hash }
      assert_equal [{ 'a' => 1 }, [user, admin]], [elsewhere.value, users(browser)]
    end
  end

  def test_a_second_scope_from_an_earlier_release_is_indexed_at_its_next_request
    user = unique
    data = JSON.generate('warden.user.user.key' => user, 'warden.user.admin.key' => user)
    browser = Visitor.new(app, HoldfastSession.ask('SESSION.CREATE', data, 'USER', user).first)
    assert_equal [user, user], users(browser)
    assert_equal [1, [nil, nil]], [HoldfastSession.logout_everywhere("admin:#{user}").count, users(browser)]
  end

  def test_a_devise_model_with_another_name_is_found_by_record_and_by_id
    member = Member.new(unique)
    with_devise(member: Mapping.new(Member, false)) do
      [member, member.id, "member:#{member.id}"].each do |user|
        log_in(visitor, member: [member.to_key, 'salt'])
        assert_equal [1, 1], [HoldfastSession.devices(user).size, HoldfastSession.logout_everywhere(user).count]
      end
    end
    assert_raises(ArgumentError) { HoldfastSession.logout_everywhere(Object.new) }
  end

  def test_an_app_can_keep_the_sessions_of_closed_accounts
    with_devise(user: Mapping.new(Member, false)) do
      [[nil, :closed, 0], [false, :closed, 1], [false, :password_changed, 0]].each do |setting, change, count|
        logged_in(id = unique, revoke_closed_accounts: setting)
        Holdfast::Sessions::AccountChanges.public_send(change, Member.new(id))
        assert_equal count, HoldfastSession.devices(id).size
      end
    end
  end

  # Rails 8 loads the routes, which define Devise's scopes, only on demand.
  def test_a_helper_finds_the_scope_before_the_routes_are_loaded
    member = Member.new(unique)
    user = logged_in(member.id)
    log_in(visitor, admin: member.id)
    application = Object.new
    def application.reload_routes_unless_loaded = Devise.mappings[:admin] = Mapping.new(Member, false)
    Object.const_set(:Rails, Module.new) unless defined?(Rails)
    Rails.define_singleton_method(:application) { application }
    with_devise { HoldfastSession.logout_everywhere(member) }
    assert_equal [member.id, []], [user.user, HoldfastSession.devices("admin:#{member.id}")]
  ensure
    Rails.singleton_class.remove_method(:application) if defined?(Rails.application)
  end

  def test_a_revocation_forgets_the_remembered_devise_record_of_its_scope
    records = Array.new(2) { Remembered.new(Time.now) }
    models = records.map { |record| Struct.new(:to_adapter).new(Finder.new({ '7' => record })) }
    with_devise(user: Mapping.new(models[0], true), admin: Mapping.new(models[1], true)) do
      app(url: 'memory://', remember_cookies: ['remember_user_token'])
      HoldfastSession.logout_everywhere('admin:7')
      assert_equal [nil, true], records.map(&:forgotten)
      HoldfastSession.revoke(7, 'handle')
      assert_equal [[nil, true]] * 2, records.map(&:to_a)
      app(url: 'memory://', user_from: proc {})
      assert_raises(Holdfast::Sessions::RememberMeError) { HoldfastSession.logout_everywhere(7) }
    end
  end

  def test_a_lock_is_renewed_during_its_request
    browser = logged_in(unique, lock: true)
    client = Holdfast::Sessions::Helpers.client
    replies = Queue.new
    original = client.method(:extend_lock)
    client.stub(:extend_lock, ->(*arguments) { replies << original.call(*arguments) }) do
      result = browser.visit do |session|
        session.to_hash
        Holdfast::Sessions::Renewals.tick
        Timeout.timeout(30) { replies.pop }
      end
      assert_equal 1, result.value
    end
  end

  def test_a_browser_that_missed_its_login_gets_a_new_session_after_ten_seconds
    browser = visitor
    browser.visit { |session| session['cart'] = 7 }
    log_in(browser.copy, user: unique)
    later = lambda do |_, send|
      send.call
    rescue Redis::CommandError => e
      raise Redis::CommandError, e.message.sub(/\((\d+) ms ago\)/) { "(#{Regexp.last_match(1).to_i + 10_000} ms ago)" }
    end
    intercepting(later) { browser.visit { |session| session['state'] = 2 } }
    assert_equal({ 'state' => 2 }, browser.data)
  end

  def test_a_lookup_finds_another_session_with_or_without_a_request
    other = visitor
    other.visit { |session| session['a'] = 1 }
    store = store_class.new(nil, session_namespace: '-', url: ENV.fetch('APP_URL'))
    id = Rack::Session::SessionId.new(other.id)
    assert_equal({ 'a' => 1 }, store.find_session(nil, id).last)
    found = logged_in(unique).visit { |session, env| session.to_hash && store.find_session(Rack::Request.new(env), id) }
    assert_equal({ 'a' => 1 }, found.value.last)
    store.delete_session(nil, id, drop: true)
    assert_empty other.data
  end

  def test_a_lookup_in_a_job_ignores_the_binding
    [ENV.fetch('APP_URL'), 'memory://'].each do |url|
      browser = log_in(visitor(url:, bind: :enforce), user: unique, admin: admin = unique)
      store = store_class.new(nil, session_namespace: '-', url:, key: 'sid')
      own = Rack::Request.new('HTTP_COOKIE' => "sid=#{browser.id}", 'REMOTE_ADDR' => '192.0.2.1')
      assert_equal([2, 0], [nil, own].map { store.find_session(_1, browser.id).last.size })
      HoldfastSession.logout_everywhere("admin:#{admin}")
      assert_empty store.find_session(nil, browser.id).last
    end
  end

  # The app may have taken the id from a header or the body.
  def test_a_lookup_in_a_request_ignores_the_binding_only_for_the_devices_of_the_current_user
    elsewhere = { 'REMOTE_ADDR' => '192.0.2.1' }
    [ENV.fetch('APP_URL'), 'memory://'].product([true, false]) do |url, passes_request|
      id = logged_in(user = unique, url:, bind: :enforce).id
      store = store_class.new(nil, session_namespace: '-', url:, key: 'sid')
      look = ->(_, env) { store.find_session((Rack::Request.new(env) if passes_request), id).last.size }
      viewers = [nil, unique, user].map do |name|
        visitor(url:, bind: :enforce).tap { _1.visit(elsewhere) { |_, env| env['warden'].set_user(name) if name } }
      end
      assert_equal([0, 0, 1], viewers.map { _1.visit(elsewhere, &look).value })
      assert_equal 1, viewers.first.visit(&look).value
    end
  end

  def test_a_lookup_for_a_request_outside_the_middleware_checks_the_binding
    id = logged_in(unique, bind: :enforce).id
    store = store_class.new(nil, session_namespace: '-', url: ENV.fetch('APP_URL'), key: 'sid')
    requests = %w[127.0.0.1 192.0.2.1].map { Rack::Request.new('REMOTE_ADDR' => _1) }
    assert_equal([1, 0], requests.map { store.find_session(_1, id).last.size })
  end

  def test_revocations_report_their_count_and_state
    user = unique
    browser, = Array.new(4) { logged_in(user) }
    other = browser.visit { |_, env| HoldfastSession.devices(user, current: env).find { !_1[:current] } }.value
    results = [HoldfastSession.revoke(user, other[:handle]),
               browser.visit { |_, env| HoldfastSession.logout_others(env) }.value]
    assert_equal [[1, 2], user], [results.map(&:count), browser.user]
    assert_empty results.map(&:state) - %w[confirmed pending]
    pending = intercepting(->(_, send) { [send.call.first, 'pending'] }) { HoldfastSession.logout_everywhere(user) }
    assert_equal [{ count: 1, state: 'pending' }, false], [pending.to_h, pending.confirmed?]
    assert_raises(ArgumentError) { browser.visit { |_, env| HoldfastSession.logout_others(env) } }
    assert_equal 1, HoldfastSession.count_failed_login(user)
  end

  # Action Cable reads the session on a worker thread.
  def test_a_read_that_overlaps_the_end_of_its_request_releases_the_lock
    browser = logged_in(user = unique, lock: true)
    request = Thread.current
    reader = nil
    events = Queue.new
    pause = lambda do |command, send|
      if command.first == 'SESSION.LOCK'
        events << :reading
        wait_until { request[:has_responded] && request.stop? }
      end
      send.call
    end
    intercepting(pause) do
      browser.visit { |session| (reader = Thread.new { session.to_hash }) && events.pop && request[:has_responded] = 1 }
      reader.join
    end
    assert_equal user, browser.user
  ensure
    request[:has_responded] = nil
  end

  def test_structs_sets_and_times_are_stored_as_json
    expected = [{ 'id' => 7 }, [1], '2020-01-02T03:04:05.000Z']
    browser = visitor
    browser.visit { |session| session['a'] = [Member.new(7), Set[1], Time.utc(2020, 1, 2, 3, 4, 5)] }
    assert_equal expected, browser.data['a']
  end

  def test_an_error_of_the_apps_own_redis_client_is_not_handled
    assert_raises(Redis::CommandError) { visitor.visit { raise Redis::CommandError, 'NOMASTER x' } }
  end
end

# The same tests with Rails' session object and cookie jar.
class RailsAppTest < RackAppTest
  def store_class = HoldfastRailsSession
end

# Behavior that differs without Rails.
class PlainRackTest < Minitest::Test
  include Support

  def test_a_rejected_login_that_the_app_does_not_rescue_is_a_conflict
    logged_in(user = unique)
    assert_equal 409, visitor(limit: 1, limit_policy: :reject).visit { |_, env| env['warden'].set_user(user) }.status
  end

  def test_a_rejected_login_that_the_framework_turns_into_an_error_page_is_a_conflict
    logged_in(user = unique)
    result = visitor(limit: 1, limit_policy: :reject).visit('test.status' => 500) do |_, env|
      assert_raises(Holdfast::Sessions::SessionLimitError) { env['warden'].set_user(user) }
    end
    assert_equal 409, result.status
  end

  def test_the_lock_of_a_request_that_hangs_is_renewed_for_an_hour
    elapsed = 0
    client = Object.new
    client.define_singleton_method(:extend_lock) { |*| elapsed += Holdfast::Sessions::Renewals::INTERVAL_SECONDS }
    lock = Holdfast::Sessions::Renewals.stub(:add, nil) { Holdfast::Sessions::Lock.new(client, unique, unique) }
    Thread.stub(:new, ->(&work) { work.call && nil }) { 800.times { break unless lock.renew } }
    assert_equal 3600, elapsed
  end

  def test_a_short_request_starts_no_thread_and_leaves_no_lock_to_renew
    browser = logged_in(unique, lock: true).tap(&:data)
    others = Thread.list
    assert_empty(browser.visit { |session| session.to_hash && (Thread.list - others) }.value)
    Thread.stub(:new, -> { flunk 'a released lock was renewed' }) { 2.times { Holdfast::Sessions::Renewals.tick } }
  end

  def test_a_process_exits_after_taking_its_first_lock_with_interrupts_masked
    script = 'Thread.handle_interrupt(Object => :never) { Holdfast::Sessions::Lock.new(nil, nil, nil) }; ' \
             'Thread.pass until (Thread.list - [Thread.main]).all?(&:stop?)'
    assert system('timeout', '-s', 'KILL', '30', RbConfig.ruby, '-e', "require 'holdfast/sessions'; #{script}")
  end

  def test_structs_sets_and_times_need_no_active_support
    script = 'print JSON.generate(Holdfast::Sessions::JSONForm.of([Struct.new(:id).new(Set[1]), Time.utc(2020)]))'
    assert_equal '[{"id":[1]},"2020-01-01T00:00:00.000Z"]',
                 Open3.capture2(RbConfig.ruby, '-e', "require 'holdfast/sessions'; #{script}").first
  end
end
