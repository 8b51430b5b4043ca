# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'
require 'rack/session/pool'

# Code that works with a stock store: replaced sessions, sub-requests, guest markers and nested keys.
class RackReplacementTest < Minitest::Test
  include Support

  CHANGES = [->(session) { session['b'] = 2 }, ->(session) { session.options[:renew] = true },
             ->(session) { session.options[:expire_after] = 86_400 }].freeze

  def test_a_null_session_is_a_guest_and_leaves_the_real_session_unchanged
    browser = logged_in(user = unique)
    [visitor, browser].product([true, false]) do |sender, reads_first|
      result = sender.visit do |session, env|
        session.to_hash if reads_first
        Support.nullify(env)
        env['warden'].logout(:default)
        env['warden'].set_user(other = unique)
        HoldfastSession.login(env, other)
        HoldfastSession.watch(env) { nil }.cancel
        HoldfastSession.devices(other, current: env)
      end
      assert_equal [200, [], [], user], [result.status, result.cookies, result.value, browser.user]
    end
  end

  def test_a_mounted_app_can_have_another_store
    browser = visitor
    mounted = Rack::Session::Pool.new(PAGE)
    browser.visit { |_, env| mounted.call(env.update('test.page' => ->(inner) { inner['a'] = 1 })) }
    assert_equal({ 'a' => 1 }, browser.data)
  end

  def test_a_sub_request_neither_waits_for_the_lock_nor_repeats_a_login
    [true, false].each do |lock|
      browser = logged_in(unique).copy(site = app(lock:))
      user = unique
      result = browser.visit do |_, env|
        env['warden'].set_user(user)
        site.call(env.merge('test.page' => :to_hash.to_proc)).first
      end
      assert_equal [200, user, 1], [result.value, browser.user, HoldfastSession.devices(user).size]
    end
  end

  def test_a_sub_request_that_writes_after_a_login_adds_no_device
    logins = [->(env, user) { env['warden'].set_user(user) }, HoldfastSession.method(:login)]
    site = app(limit: 1, limit_policy: :reject)
    logins.product([true, false]) do |login, is_new|
      browser = Visitor.new(site)
      browser.visit { |session| session['a'] = 1 } unless is_new
      user = unique
      result = browser.visit do |_, env|
        login.call(env, user)
        site.call(env.merge('test.page' => ->(inner) { inner.update(b: 2) && inner.delete('a') }))
      end
      assert_equal [200, nil, 2], [result.status, *browser.data.values_at('a', 'b')]
      devices = browser.visit { |_, env| HoldfastSession.devices(user, current: env) }.value
      assert_equal([true], devices.map { _1[:current] })
    end
  end

  def test_a_sub_request_that_writes_does_not_undo_a_revocation
    browser = logged_in(user = unique).copy(site = app)
    browser.visit do |_, env|
      HoldfastSession.logout_everywhere(env['warden'].user)
      site.call(env.merge('test.page' => ->(inner) { inner['b'] = 2 }))
    end
    assert_equal [nil, []], [browser.user, HoldfastSession.devices(user)]
  end

  def test_an_inherited_login_does_not_outlive_its_revocation
    sites = [app, app(key: 'mounted')]
    sites.product(%i[merge update], CHANGES, %i[user admin]) do |target, pass, change, scope|
      names = { user: unique, admin: unique }
      browser = log_in(Visitor.new(sites.first), **names)
      names[:admin] = "admin:#{names[:admin]}"
      browser.visit do |session, env|
        session.to_hash
        HoldfastSession.logout_everywhere(names[scope])
        2.times { target.call(env.send(pass, 'test.page' => change)) }
      end
      assert_equal [[nil, nil], []], [users(browser), HoldfastSession.devices(names[scope])]
    end
  end

  def test_an_inherited_login_stays_revoked_in_the_next_app_of_a_cascade
    site = app
    browser = logged_in(user = unique).copy(lambda do |env|
      site.call(env)
      HoldfastSession.logout_everywhere(user)
      site.call(env)
    end)
    browser.visit { |session| session['a'] = unique }
    assert_empty HoldfastSession.devices(user)
  end

  def test_an_inherited_login_does_not_undo_the_logout_of_a_scope
    browser = log_in(Visitor.new(site = app), user: user = unique, admin: admin = unique)
    browser.visit do |session, env|
      session.to_hash
      browser.copy.visit { |_, other| other['warden'].logout(:admin) }
      site.call(env.update('test.page' => CHANGES.first))
    end
    assert_equal [[user, nil], []], [users(browser), HoldfastSession.devices("admin:#{admin}")]
  end

  def test_an_inherited_login_that_follows_a_revocation_is_stored_once
    %i[merge update].product(CHANGES, [true, false]) do |pass, change, is_new|
      user = unique
      browser = (is_new ? visitor : logged_in(user)).copy(site = app)
      browser.visit do |session, env|
        session.to_hash
        HoldfastSession.logout_everywhere(user)
        env['warden'].set_user(user)
        2.times { site.call(env.send(pass, 'test.page' => change)) }
      end
      assert_equal [user, 1], [browser.user, HoldfastSession.devices(user).size]
      assert_equal change == CHANGES.last, seconds_left(browser) > 80_000
    end
  end

  def test_a_sub_request_can_log_in_after_a_revocation
    %i[merge update].each do |pass|
      browser = logged_in(user = unique).copy(site = app)
      browser.visit do |_, env|
        HoldfastSession.logout_everywhere(env['warden'].user)
        site.call(env.send(pass, 'test.page' => ->(_, inner) { inner['warden'].set_user(user) }))
      end
      assert_equal 1, HoldfastSession.devices(user).size
    end
  end

  def test_a_sub_request_with_another_cookie_writes_to_that_session
    site = app
    browser, other = Array.new(2) { logged_in(unique).copy(site) }
    browser.visit do |session, env|
      session['a'] = 1
      other.visit(env.slice('holdfast.session')) { |inner| inner['b'] = 2 }
    end
    assert_equal([[1, nil], [nil, 2]], [browser, other].map { _1.data.values_at('a', 'b') })
  end

  def test_a_sub_request_can_write_under_the_outer_lock
    browser = logged_in(unique).copy(site = app(lock: true))
    browser.visit { |outer, env| outer['a'] = site.call(env.merge('test.page' => ->(inner) { inner['b'] = 2 })).first }
    assert_equal [200, 2], browser.data.values_at('a', 'b')
  end

  def test_a_sub_request_keeps_the_sessions_own_lifetime
    browser = logged_in(unique).copy(site = app)
    browser.visit { |session| session.options[:expire_after] = 86_400 }
    browser.visit { |_, env| site.call(env.merge('test.page' => ->(inner) { inner['b'] = 2 })) }
    assert_equal 24, (seconds_left(browser) / 3600).round
  end

  def test_a_write_by_id_refuses_a_login_and_revokes_at_a_logout
    browser = logged_in(unique)
    data = browser.data
    store = store_class.new(nil, session_namespace: '-', url: ENV.fetch('APP_URL'))
    refute store.write_session(nil, browser.id, data.merge('warden.user.admin.key' => 1), {})
    assert_equal data, browser.data
    store.write_session(nil, browser.id, { 'a' => 1 }, {})
    assert_empty browser.data
  end

  def test_guests_do_not_count_as_one_user
    [0, '', false, nil].each do |marker|
      guests = Array.new(2) { visitor(limit: 1, user_from: ->(data) { data['user_id'] }) }
      guests.each { |guest| guest.visit { |session| session.update(user_id: marker, cart: 7) } }
      assert_equal([7, 7], guests.map { _1.data['cart'] })
    end
  end

  def test_guest_ids_replace_the_default_marker
    [[[], 0, '0'], [['guest'], 'guest', nil]].each do |guest_ids, id, user|
      browser = visitor(guest_ids:, user_from: ->(data) { data['id'] })
      browser.visit { |session| session['id'] = id }
      assert_equal [user], HoldfastSession.ask('SESSION.GET', browser.id).values_at(2)
    end
  end

  def test_a_real_user_can_have_the_id_zero
    logged_in(0, url: 'memory://')
    visitor(url: 'memory://').visit { |_, env| HoldfastSession.login(env, 0) }
    visitor(url: 'memory://', user_from: ->(data) { data['id']&.to_s }).visit { |session| session['id'] = 0 }
    assert_equal 3, HoldfastSession.logout_everywhere(0).count
  end

  def test_indifferent_keys_find_nested_values_and_keep_the_stored_format
    browser = visitor(indifferent_keys: true)
    browser.visit { |session| session[:cart] = { items: [{ sku: 'a' }], 42 => 2, old: 1 } }
    browser.visit do |session|
      cart = session[:cart]
      assert_equal %w[a a a], [cart[:items][0][:sku], cart['items'][0]['sku'], session.dig(:cart, :items, 0, :sku)]
      assert_equal [2, 2, [5], 1], [cart.dup[42], cart.slice(42)[42], cart.merge(42 => 5).values_at('42'),
                                    cart.delete(:old)]
      assert_equal [:sku], cart.deep_symbolize_keys[:items][0].keys
      cart[42] += 1
    end
    stored = browser.copy(app(indifferent_keys: false)).data
    assert_equal({ 'cart' => { 'items' => [{ 'sku' => 'a' }], '42' => 3 } }, stored)
  end
end

# The same tests with Rails' session object and cookie jar.
class RailsReplacementTest < RackReplacementTest
  def store_class = HoldfastRailsSession
end
