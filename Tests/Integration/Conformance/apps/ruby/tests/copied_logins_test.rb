# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# A mounted app with its own cookie, which stores a copy of the outer request's login.
class RackCopiedLoginsTest < Minitest::Test
  include Support

  # Runs the block in the innermost app, with a copied and a shared env. Returns a visitor for each mounted session.
  def mounted(keys = %w[mounted], devices: 0, **options)
    %i[merge update].map do |pass|
      browser = logged_in(user = unique)
      session = nil
      innermost = lambda do |inner, env|
        (session = inner)['b'] = 2
        yield user, env, browser
      end
      page = keys.reduce(innermost) do |nested, key|
        site = HoldfastSession.new(PAGE, url: ENV.fetch('APP_URL'), session_namespace: '-', key:, **options)
        ->(_, env) { assert_equal 200, site.call(env.send(pass, 'test.page' => nested)).first }
      end
      browser.visit(&page)
      assert_equal devices, HoldfastSession.devices(user).size
      Visitor.new(app, session.id.to_s)
    end
  end

  def test_a_live_login_is_copied
    assert mounted(devices: 2) { nil }.all?(&:user)
  end

  def test_a_copy_that_evicts_its_source_stays
    assert mounted(devices: 1, limit: 1) { nil }.all?(&:user)
  end

  def test_a_revocation_just_before_the_copy_is_created_covers_it
    app
    pending = []
    revoke = lambda do |command, send|
      HoldfastSession.logout_everywhere(pending.pop) if command.first == 'SESSION.CREATE' && pending.any?
      send.call
    end
    assert_equal [{}, {}], intercepting(revoke) { mounted { |user| pending << user } }.map(&:data)
  end

  def test_the_lock_lasts_until_a_revoked_copy_is_removed
    site = HoldfastSession.new(PAGE, url: ENV.fetch('APP_URL'), session_namespace: '-', key: 'mounted', lock: true)
    inner = logged_in(unique)
    outer = log_in(visitor, admin: admin = unique)
    unlocks = []
    revoke = lambda do |command, send|
      next send.call unless command.first(2) == ['SESSION.SET', inner.id]

      HoldfastSession.logout_everywhere("admin:#{admin}") if unlocks.empty?
      unlocks << command.include?('UNLOCK')
      send.call
    end
    page = ->(_, env) { env['warden'].user(:admin) && site.call(env.merge('test.page' => ->(data) { data['b'] = 2 })) }
    intercepting(revoke) { outer.visit('HTTP_COOKIE' => "sid=#{outer.id}; mounted=#{inner.id}", &page) }
    assert_equal [false, nil], [unlocks.first, users(inner).last]
  end

  def test_a_helper_that_saves_early_copies_no_revoked_login
    copies = mounted do |user, env|
      HoldfastSession.logout_everywhere(user)
      HoldfastSession.devices(user, current: env)
    end
    assert_equal [{}, {}], copies.map(&:data)
  end

  def test_a_revocation_reaches_an_app_inside_a_mounted_app
    assert_equal [{}, {}], mounted(%w[inner middle]) { |user| HoldfastSession.logout_everywhere(user) }.map(&:data)
  end

  def test_a_login_to_another_scope_copies_no_revoked_login
    admin = unique
    copies = mounted do |user, env|
      HoldfastSession.logout_everywhere(user)
      Warden::Proxy.new(env, env['warden'].manager).set_user(admin, scope: :admin)
    end
    assert_equal([[nil, admin]] * 2, copies.map { users(_1) })
  end

  def test_a_new_login_after_the_revocation_stays
    copies = mounted(devices: 1) do |user, env|
      HoldfastSession.logout_everywhere(user)
      Warden::Proxy.new(env, env['warden'].manager).set_user(user)
    end
    assert copies.all?(&:user)
  end

  def test_a_login_that_follows_the_sub_requests_own_logout_is_no_copy
    browser = Visitor.new(site = app(user_from: ->(data) { data['id'] }))
    user = unique
    login = ->(session) { session.tap(&:clear)['id'] = user }
    browser.visit(&login)
    browser.visit { |_, env| site.call(env.update('test.page' => login)) }
    assert_equal [user, 1], [browser.data['id'], HoldfastSession.devices(user).size]
  end

  def test_a_revocation_covers_the_copy_of_a_helpers_login
    site = HoldfastSession.new(PAGE, url: ENV.fetch('APP_URL'), session_namespace: '-', key: 'mounted')
    %i[stored pending revoked].product(%i[merge update]) do |state, pass|
      browser = visitor
      user = unique
      browser.visit { |_, env| HoldfastSession.login(env, user) } unless state == :pending
      session = nil
      browser.visit do |outer, env|
        HoldfastSession.login(env, user) if state == :pending
        HoldfastSession.logout_everywhere(outer['user']) if state == :revoked
        site.call(env.send(pass, 'test.page' => ->(inner) { (session = inner)['b'] = 2 }))
      end
      copy = Visitor.new(app, session.id.to_s)
      assert_equal state != :revoked, copy.data['user'] == user
      HoldfastSession.logout_everywhere(user)
      assert_empty copy.data
    end
  end

  def test_a_rotation_does_not_hide_a_revocation
    copies = mounted do |user, _, browser|
      browser.copy.visit { |session| session.options[:renew] = true }
      HoldfastSession.logout_everywhere(user)
    end
    assert_equal [{ 'b' => 2 }] * 2, copies.map(&:data)
  end
end

# The same tests with Rails as the outer app.
class RailsCopiedLoginsTest < RackCopiedLoginsTest
  def store_class = HoldfastRailsSession
end
