# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# Sessions with several logins, under concurrent requests and together with HoldfastSession.login.
class RackLinkedLoginsTest < Minitest::Test
  include Support

  # Runs the page after it has read the session and another request has rotated the id.
  def losing_to_a_rotation(browser, &page)
    browser.copy.visit do |session, env|
      session.to_hash
      browser.visit { |other| other.options[:renew] = true }
      page.call(session, env)
    end
  end

  def test_a_warden_login_and_a_helper_login_can_both_be_revoked
    [[0, 1], [1, 0]].product([0, 1]) do |order, revoked|
      names = [unique, unique]
      logins = [->(_, env) { env['warden'].set_user(names[0]) }, ->(_, env) { HoldfastSession.login(env, names[1]) }]
      browser = visitor
      order.each { browser.visit(&logins[_1]) }
      browser.visit { |session| session['a'] = 1 }
      assert_equal names, [browser.user, browser.data['user']]
      assert_equal [1, {}], [HoldfastSession.logout_everywhere(names[revoked]).count, browser.data]
    end
  end

  def test_a_helper_login_does_not_undo_the_revocation_of_a_warden_login
    browser = logged_in(user = unique)
    browser.visit do |_, env|
      HoldfastSession.logout_everywhere(env['warden'].user)
      HoldfastSession.login(env, unique)
    end
    assert_equal [nil, []], [browser.user, HoldfastSession.devices(user)]
  end

  def test_a_warden_logout_leaves_no_helper_login_that_cannot_be_revoked
    browser = logged_in(unique)
    browser.visit { |_, env| HoldfastSession.login(env, unique) }
    browser.visit { |_, env| env['warden'].logout(:default) }
    assert_empty browser.data
  end

  def test_a_write_that_loses_to_a_rotation_ends_no_login
    admin = unique
    [->(session, _) { session['a'] = 1 }, ->(session, _) { session.options[:renew] = true },
     ->(_, env) { env['warden'].set_user(admin, scope: :admin) }].each do |page|
      browser = log_in(visitor, user: user = unique, admin:)
      losing_to_a_rotation(browser, &page)
      assert_equal [[user, admin], 1], [users(browser), HoldfastSession.logout_everywhere("admin:#{admin}").count]
    end
  end

  def test_the_logout_of_one_scope_holds_if_it_loses_to_a_rotation
    browser = log_in(visitor, user: unique, admin: unique)
    losing_to_a_rotation(browser) { |_, env| env['warden'].logout(:admin) }
    assert_nil users(browser).last
  end

  def test_a_repeated_login_replaces_its_link
    browser = log_in(visitor, user: user = unique, admin: admin = unique)
    log_in(browser, admin:)
    assert_equal [[user, admin], 1], [users(browser), HoldfastSession.devices("admin:#{admin}").size]
  end

  def test_a_read_that_overlaps_the_logout_of_one_scope_keeps_the_other
    browser = log_in(visitor, user: user = unique, admin: unique)
    logouts = [->(_, env) { env['warden'].logout(:admin) }]
    overlap = ->(_, send) { send.call.tap { browser.copy.visit(&logouts.pop) if logouts.any? } }
    assert_equal [user, nil], intercepting(overlap) { users(browser) }
  end

  def test_migration_respects_the_revocation_of_a_second_scope
    migrating = app(migrate: { namespace: 'old' })
    [false, true].each do |is_revoked|
      id = Rack::Session::SessionId.new(unique)
      names = [unique, unique]
      data = { 'warden.user.user.key' => names[0], 'warden.user.admin.key' => names[1] }
      HoldfastSession.ask('SET', "old:#{id.private_id}", Marshal.dump(data), 'EX', 600)
      HoldfastSession.logout_everywhere("admin:#{names[1]}") if is_revoked
      assert_equal is_revoked ? [nil, nil] : names, users(Visitor.new(migrating, id.public_id))
    end
  end
end

# The same tests with Rails' session object and cookie jar.
class RailsLinkedLoginsTest < RackLinkedLoginsTest
  def store_class = HoldfastRailsSession
end
