# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require_relative 'support'

# What the middleware guarantees with only its required settings.
class RackDefaultsTest < Minitest::Test
  include Support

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
end

# The same with Rails' session object and cookie jar.
class RailsDefaultsTest < RackDefaultsTest
  def store_class = HoldfastRailsSession

  def test_the_apps_same_site_protection_applies
    assert_includes cookie_attributes({ 'action_dispatch.cookies_same_site_protection' => proc { :strict } }),
                    'samesite=strict'
  end
end
