# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# The fallback hook.
class RackFallbackTest < Minitest::Test
  include Support

  # A store whose records stay, like cookies, unless `deletes` is set.
  OldStore = Struct.new(:records, :deletes) do
    def call(cookie, _request) = records[cookie]

    def delete(cookie, _request) = deletes && records.delete(cookie)
  end

  def old_store = @old_store ||= OldStore.new({})

  def old_visitor(data, id: nil, user: nil, **options)
    old_store.records[cookie = unique] = { data:, id:, user: }
    Visitor.new(app(fallback: old_store, since: Date.today, **options), cookie)
  end

  def logins(user, admin = nil) = { 'warden.user.user.key' => user, 'warden.user.admin.key' => admin }

  def test_a_session_keeps_its_id_and_the_old_record_is_deleted
    old_store.deletes = true
    browser = old_visitor({ cart: 7 }, user: user = unique)
    id = browser.id
    assert_equal [{ 'cart' => 7 }, id, {}], [browser.data, browser.id, old_store.records]
    assert_equal [1, {}], [HoldfastSession.logout_everywhere(user).count, browser.data]
  end

  def test_concurrent_first_requests_share_one_session
    [true, false].product([false, true]) do |deletes, lock|
      old_store.deletes = deletes
      names = [unique, unique]
      browser = old_visitor(logins(*names), id: (unique unless deletes), lock:)
      copies = Array.new(6) { browser.copy }
      assert_equal [names] * 6, copies.map { |copy| Thread.new { users(copy) } }.map(&:value)
      assert_equal 1, copies.map(&:id).uniq.size
      assert_equal([1, 1], [names[0], "admin:#{names[1]}"].map { HoldfastSession.devices(_1).size })
    end
  end

  def test_the_old_cookie_does_not_undo_a_logout_or_a_revocation
    [->(browser, _) { browser.visit(&:clear) },
     ->(_, user) { HoldfastSession.revoke(user, HoldfastSession.devices(user).first[:handle]) },
     ->(_, user) { HoldfastSession.logout_everywhere(user) }].each do |ending|
      browser = old_visitor(logins(user = unique), id: unique)
      replay = browser.copy
      assert_equal [user, nil], users(browser)
      ending.call(browser, user)
      assert_equal [[nil, nil], []], [users(replay), HoldfastSession.devices(user)]
    end
  end

  def test_an_earlier_logout_everywhere_of_either_scope_holds
    old_store.deletes = true
    [0, 1].each do |revoked|
      browser = old_visitor(logins(user = unique, admin = unique))
      names = [user, "admin:#{admin}"]
      HoldfastSession.logout_everywhere(names[revoked])
      assert_equal [[nil, nil], {}], [users(browser), old_store.records]
      assert_empty(names.flat_map { HoldfastSession.devices(_1) })
    end
  end

  def test_a_first_request_that_fails_logs_nobody_out
    browser = old_visitor(logins(user = unique), id: unique)
    assert_raises(RuntimeError) { browser.visit { |session| session.to_hash && raise('failure') } }
    assert_equal [user, nil], users(browser)
  end

  def test_a_first_request_does_not_replace_the_cookie_of_a_concurrent_login
    browser = old_visitor({ cart: 7 }, id: unique)
    assert_empty browser.copy.visit { |session| session.to_hash && log_in(browser, user: unique) }.cookies
  end

  def test_an_error_in_the_hook_fails_the_request
    browser = old_visitor({}, fallback: ->(*) { raise IOError })
    assert_raises(IOError) { browser.data }
  end

  def test_the_hook_ends_after_thirty_days
    assert_equal([1, 0], [29, 30].map { old_visitor({ cart: 7 }, since: Time.now - (_1 * 86_400)).data.size })
  end

  def test_a_session_that_is_too_large_is_left_in_the_old_store
    old_store.deletes = true
    assert_equal [{}, 1], [old_visitor({ a: 'x' * 4_200_000 }).data, old_store.records.size]
  end

  def test_a_session_that_json_cannot_hold_is_left_in_the_old_store
    old_store.deletes = true
    ["\xFF\x00".b, [].tap { _1 << _1 }].each { |value| assert_empty old_visitor({ a: value }).data }
    assert_equal [2, 2], [old_store.records.size, log.string.scan('cannot decode').size]
  end

  def test_a_session_with_an_invalid_user_is_left_in_the_old_store
    old_store.deletes = true
    valid = unique
    [['*', valid], [valid, 'x' * 257]].each { |names| assert_empty old_visitor(logins(*names)).data }
    assert_empty old_visitor({ a: 1 }, user: '').data
    assert_equal [3, 3], [old_store.records.size, log.string.scan('user ID').size]
    assert_equal 0, HoldfastSession.logout_everywhere("admin:#{valid}").count
  end

  def test_an_older_daemon_is_reported
    browser = old_visitor(logins(unique, unique))
    error = with_older_daemon { assert_raises(Holdfast::Sessions::Error) { browser.data } }
    assert_includes error.message, 'upgrade holdfastd'
  end
end

# The same tests with Rails' session object and cookie jar.
class RailsFallbackTest < RackFallbackTest
  def store_class = HoldfastRailsSession
end
