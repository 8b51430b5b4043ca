# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require_relative 'support'

# What the middleware guarantees with only its required settings.
class RackDefaultsTest < Minitest::Test
  include Support

  DAY = 86_400

  # Runs code in a process that has loaded only the gem, and returns its output.
  def run_alone(code) = Open3.capture2e('ruby', '-rholdfast/sessions', '-e', code).first

  def test_a_namespace_is_required
    [ENV.fetch('APP_URL'), 'memory://'].product([nil, '', false]) do |url, session_namespace|
      error = assert_raises(ArgumentError) { app(url:, session_namespace:) }
      assert_match(/session_namespace.*"shop".*"-"/, error.message)
    end
    assert_includes run_alone('HoldfastSession.socket'), 'set the option session_namespace'
  end

  def test_an_unreplicated_change_is_an_outage
    pages = { 'SESSION.SET' => ->(session) { session['a'] = 1 },
              'SESSION.TOUCH' => ->(session) { session.options[:expire_after] = 60 } }
    pages.to_a.product([false, true]) do |(name, page), lock|
      browser = logged_in(user = unique, lock:, lock_wait: 0)
      result = failing(name, 'UNREPLICATED by 0 replicas') { browser.visit(&page) }
      assert_equal [503, '2', [], user], [result.status, result.headers['retry-after'], result.cookies, browser.user]
    end
  end

  def test_an_interrupted_read_leaves_no_reply_for_the_next_command
    app
    assert_raises(Timeout::Error) { Timeout.timeout(0.1) { HoldfastSession.ask('BLPOP', unique, 1) } }
    assert_equal 'next', HoldfastSession.ask('ECHO', 'next')
  end

  def test_one_of_two_equal_increments_fails_if_it_lacks_the_lock
    [[true, false, 503], [true, true, 503], [false, false, 200]].each do |lock, renew, status|
      browser = logged_in(unique, lock:)
      result = browser.visit do |session|
        session.options[:lock] = false
        session['n'] = session['n'].to_i + 1
        session.options[:renew] = renew
        Thread.new { browser.copy.visit { |other| other['n'] = other['n'].to_i + 1 } }.join
      end
      assert_equal [status, 1], [result.status, browser.data['n']]
    end
  end

  def test_an_action_that_never_uses_the_session_renews_its_cookie_while_another_holds_the_lock
    browser = logged_in(unique, lock: true, lock_wait: 0, expire_after: DAY)
    result = browser.visit do |session|
      session.to_hash
      Thread.new { [browser.copy.visit { nil }, browser.copy.visit(&:to_hash)] }.value
    end
    unused, used = result.value
    assert_equal [200, 1, 503], [unused.status, unused.cookies.size, used.status]
  end

  def test_renewing_a_cookie_takes_neither_the_lock_nor_a_turn
    [true, nil].each do |lock|
      browser = logged_in(unique, lock:, expire_after: DAY)
      words = []
      result = intercepting(->(command, send) { words.concat(command) && send.call }) { browser.visit { nil } }
      assert_equal [1, %w[SESSION.GET]], [result.cookies.size, words.grep(/\A(SESSION\.|TURN\z)/).uniq]
    end
  end

  def test_an_app_that_handles_a_failed_early_save_keeps_its_response_and_its_later_changes
    ['LOCKBUSY x', 'NOMASTER x'].each do |reply|
      browser = logged_in(user = unique)
      result = browser.visit('test.status' => 429) do |session, env|
        session['lost'] = 1
        failing('SESSION.SET', reply) { HoldfastSession.release(env) }
      rescue Holdfast::Sessions::UnavailableError
        session['notice'] = 2
      end
      assert_equal [429, [nil, 2], user], [result.status, browser.data.values_at('lost', 'notice'), browser.user]
    end
  end

  def cookie_attributes(headers = {}, **options)
    cookie = visitor(**options).visit(headers) { |session| session['a'] = 1 }.cookies.first
    cookie.downcase.split('; ').grep(/\A(httponly|samesite|secure)/).sort
  end

  def test_the_cookie_is_safe_unless_the_app_has_chosen
    assert_equal %w[httponly samesite=lax], cookie_attributes
    [{ 'HTTP_X_FORWARDED_PROTO' => 'https' }, { 'HTTPS' => 'on' }].each do |https|
      assert_equal %w[httponly samesite=lax secure], cookie_attributes(https)
      assert_equal %w[httponly samesite=strict secure], cookie_attributes(https, same_site: :strict)
      assert_empty cookie_attributes(https, secure: false, httponly: false, same_site: false)
    end
  end

  def test_every_cookie_is_partitioned_if_the_app_has_chosen_that
    skip 'Rack 3.1 added this attribute' if Gem::Version.new(Rack.release) < Gem::Version.new('3.1')
    options = { partitioned: true, secure: true }
    browser = visitor(**options, remember_cookies: [{ name: 'remember', **options }])
    headers = { 'HTTPS' => 'on' }
    login = ->(_, env) { env['warden'].set_user(unique) }
    failure = ->(_, env) { login.call(nil, env) && HoldfastSession.devices('x', current: env) }
    cookies = browser.visit(headers, &login).cookies
    cookies += failing('SESSION.LIST') { browser.visit(headers, &failure) }.cookies
    cookies += browser.visit({ **headers, 'HTTP_COOKIE' => "sid=#{browser.id}; remember=1" }, &:clear).cookies
    assert_equal(%w[sid sid remember], cookies.map { _1[/\A(\w+)=.*; partitioned/i, 1] })
  end

  def test_a_response_with_a_cookie_is_not_cacheable
    cached = { 'Cache-Control' => 'public, max-age=5, s-maxage=60', 'CDN-Cache-Control' => 'max-age=60' }
    browser = visitor(remember_cookies: ['remember'])
    pages = [->(_, env) { env['warden'].set_user(unique) }, ->(session) { session['a'] = 1 }, :destroy.to_proc]
    results = pages.map { browser.visit({ 'test.headers' => cached.dup }, &_1).headers }
    assert_equal([['max-age=5, private', nil], cached.values, ['max-age=5, private', nil]],
                 results.map { _1.values_at('cache-control', 'cdn-cache-control') })
    outage = failing('SESSION.CREATE') { visitor.visit { |session| session['a'] = 1 } }
    assert_equal [503, 'no-store'], [outage.status, outage.headers['cache-control']]
  end

  def test_a_session_lasts_as_long_as_its_cookie_unless_days_is_set
    long = 399 * DAY
    { { expire_after: long } => 399, { max_age: long } => 399, { idle_seconds: long } => 399,
      { expire_after: long, days: 2 } => 2, { expire_after: 7300 * DAY } => 3650 }.each do |options, days|
      browser = logged_in(user = unique, **options)
      assert_equal days, (seconds_left(browser) / DAY).round
      assert_equal [1, nil], [HoldfastSession.logout_everywhere(user).count, browser.user]
    end
  end

  def test_a_requests_own_lifetime_applies_to_every_login
    [false, true].each do |renew|
      browser = log_in(visitor, user: user = unique, admin: user)
      browser.visit do |session|
        session.options[:expire_after] = 399 * DAY
        session.options[:renew] = renew
      end
      assert_equal([399, 399], [user, "admin:#{user}"].map { days_left(_1) })
    end
  end

  def days_left(user) = (HoldfastSession.devices(user).first[:ttl] / 1000.0 / DAY).round

  def test_a_renewed_cookie_moves_the_default_deadline
    [:to_hash.to_proc, ->(session) { session['a'] = 1 }].product([[nil, 10], [30, 1]]) do |page, (days, expected)|
      browser = logged_in(user = unique, expire_after: 10 * DAY, days:)
      HoldfastSession.ask('SESSION.TOUCH', browser.id, 'ABSOLUTE', DAY)
      assert_equal [1, expected], [browser.visit(&page).cookies.size, days_left(user)]
    end
  end

  def test_a_read_renews_no_cookie_if_the_deadline_cannot_move
    browser = logged_in(unique, expire_after: 10 * DAY)
    HoldfastSession.ask('SESSION.TOUCH', browser.id, 'ABSOLUTE', DAY)
    result = failing('SESSION.TOUCH') { browser.visit(&:to_hash) }
    assert_equal [200, []], [result.status, result.cookies]
  end

  def test_an_app_without_warden_must_say_how_it_logs_in
    start = ->(options) { run_alone("HoldfastSession.new(nil, session_namespace: 'shop', #{options})") }
    assert_match(/user_key to the session key.*or to false/, start.call(''))
    ['user_key: false', 'user_key: :id', 'user_from: proc {}'].each { refute_includes start.call(_1), 'Error' }
    [{ user_key: true }, { user_key: '' }, { user_key: 'id', user_from: proc {} }].each do |options|
      assert_raises(ArgumentError) { app(**options) }
    end
  end

  def test_assigning_the_user_key_is_a_login
    [->(id) { id }, ->(id) { { id: } }].each do |value_for|
      browser = visitor(user_key: :user_id)
      browser.visit { |session| session['cart'] = 1 }
      earlier = browser.copy
      user = unique
      browser.visit { |session| session[:user_id] = value_for.call(user) }
      assert_equal [{}, %w[cart user_id]], [earlier.data, browser.data.keys]
      assert_equal [1, {}], [HoldfastSession.logout_everywhere(user).count, browser.data]
    end
    assert_raises(ArgumentError) { visitor(user_key: :user).visit { |session| session[:user] = { name: 'ann' } } }
  end

  def test_wardens_logins_count_beside_the_user_key
    browser = log_in(visitor(user_key: 'user_id'), admin: admin = unique)
    user = unique
    browser.visit { |session| session['user_id'] = user }
    assert_equal([1, 1], [user, "admin:#{admin}"].map { HoldfastSession.devices(_1).size })
  end

  def test_a_revocation_fails_after_ending_the_sessions_if_a_cookie_can_undo_it
    helpers = [->(user) { HoldfastSession.logout_everywhere(user) },
               ->(user) { HoldfastSession.revoke(user, HoldfastSession.devices(user).first[:handle]) }]
    helpers.each do |helper|
      browser = logged_in(user = unique, remember_cookies: ['remember'])
      error = assert_raises(Holdfast::Sessions::RememberMeError) { helper.call(user) }
      assert_includes error.message, 'on_revoke'
      assert_equal [1, nil], [error.revocation.count, browser.user]
    end
  end

  def remember_me_flag(**options)
    browser = visitor(**options)
    browser.visit { |session| session['cart'] = 1 }
    log_in(browser, user: user = unique, admin: user).visit { |session| session.options[:renew] = true }
    [user, "admin:#{user}"].map { JSON.parse(HoldfastSession.devices(_1).first[:meta])['remember_me'] }.uniq
  end

  def test_sessions_say_whether_the_app_has_remember_me_cookies
    flags = [{}, { remember_cookies: ['remember'] }, { on_revoke: proc {} }].map { remember_me_flag(**_1) }
    assert_equal [[nil], [true], [true]], flags
  end

  def test_rails_generated_authentication_needs_the_hook
    Object.const_set(:Authentication, Module.new { private define_method(:find_session_by_cookie) { nil } })
    assert_equal [true], remember_me_flag
    assert_raises(Holdfast::Sessions::RememberMeError) { HoldfastSession.logout_everywhere(unique) }
    app(on_revoke: proc {})
    assert_equal 0, HoldfastSession.logout_everywhere(unique).count
  ensure
    Object.send(:remove_const, :Authentication)
  end
end

# The same with Rails' session object and cookie jar.
class RailsDefaultsTest < RackDefaultsTest
  def store_class = HoldfastRailsSession

  # Has the handler that an app would write for a busy session.
  class CartsController < ActionController::Base
    rescue_from(Holdfast::Sessions::SessionBusyError) { head :too_many_requests }

    def update
      session[:n] = session[:n].to_i + 1
      request.env['test.page']&.call
      HoldfastSession.release(request.env)
      head :ok
    end
  end

  def carts(**options)
    options = { url: ENV.fetch('APP_URL'), key: 'sid', session_namespace: '-', logger: Logger.new(log), **options }
    Visitor.new(ActionDispatch::Cookies.new(store_class.new(CartsController.action(:update), options))).tap(&:visit)
  end

  def test_rescue_from_handles_a_held_lock
    [nil, DAY].each do |expire_after|
      browser = carts(lock: true, lock_wait: 0, expire_after:)
      other = nil
      result = browser.visit { other = Thread.new { browser.copy.visit }.value }
      assert_equal [200, 429], [result.status, other.status]
    end
  end

  def test_rescue_from_handles_a_conflict_at_an_early_save
    browser = carts(lock_wait: 0)
    result = browser.visit { Thread.new { browser.copy.visit }.join }
    assert_equal [429, 2], [result.status, browser.copy(app).data['n']]
  end

  def test_the_apps_same_site_protection_applies
    assert_includes cookie_attributes({ 'action_dispatch.cookies_same_site_protection' => proc { :strict } }),
                    'samesite=strict'
  end
end
