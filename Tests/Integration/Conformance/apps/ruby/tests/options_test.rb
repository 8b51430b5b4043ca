# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# The namespace's options, and the warnings about ignored ones.
class OptionsTest < Minitest::Test
  include Support

  Settings = Holdfast::Sessions::Settings

  def setup = Settings.const_get(:WARNINGS).clear

  def test_names_are_validated
    assert_equal(['shop', nil], [:shop, '-'].map { Settings.new(session_namespace: _1).selector })
    [nil, 'a:b', 'a@1', "a\n", 'a' * 65].each { |name| assert_raises(ArgumentError) { app(session_namespace: name) } }
  end

  def test_lock_paths_and_last_write_wins_are_validated
    { lock_paths: ['/cart', ['cart'], [''], [:'/cart'], [%r{/cart}], true],
      last_write_wins: ['seen', [1], [nil], { seen: true }, true] }.each do |name, values|
      values.each do |value|
        assert_match(/#{name} must be an array of/, assert_raises(ArgumentError) { app(name => value) }.message)
      end
    end
    app(lock_paths: [], last_write_wins: [])
    app(lock_paths: ['/', '/cart'], last_write_wins: ['seen', :tab])
    assert_empty log.string
  end

  def test_no_app_starts_with_namespace_since
    error = assert_raises(ArgumentError) { app(session_namespace: 'shop', namespace_since: Time.now) }
    assert_match(/namespace_since.*on 1.3, keep the name/, error.message)
    assert_equal 'shop', Settings.new(session_namespace: 'shop', namespace_since: '').selector
  end

  def test_a_leftover_key_prefix_logs_nobody_out
    browser = logged_in(user = unique)
    ['shop', 'rack:session', '_app_session', :sessions, proc {}].each do |namespace|
      assert_equal user, browser.copy(app(namespace:)).user
    end
    assert_equal 1, log.string.scan('ignoring the option namespace').size
  end

  def test_each_ignored_option_is_logged_once_without_its_value
    app(secure: true, expire_after: 5, session_namespace: 'shop')
    assert_empty log.string
    2.times { app(url: 'redis://secret:secret@127.0.0.1/2/secret?ttl=secret', servers: ['secret'], limt: 1) }
    subjects = [/servers/, /limt/, /parameter ttl/, /user name/, /key prefix/, /database.*namespace/]
    assert_equal([1] * 6, subjects.map { log.string.scan(_1).size })
    refute_includes log.string, 'secret'
  end

  def test_the_guest_marker_is_logged_once_unless_the_app_has_decided
    counts = [[], [0], nil, nil].map do |guest_ids|
      visitor(guest_ids:, user_from: ->(data) { data['id'] }).visit { |session| session['id'] = 0 }
      log.string.scan('counts as a guest').size
    end
    assert_equal [0, 0, 1, 1], counts
  end

  def test_an_older_daemon_fails_requests_without_the_session_id
    browser = Visitor.new(app(session_namespace: 'shop'), unique)
    intercepting(->(command, _) { raise Redis::CommandError, "ERR unknown command #{command}" }) do
      error = assert_raises(Holdfast::Sessions::Error) { browser.data }
      assert_includes error.message, 'upgrade holdfastd'
      refute_includes error.full_message + log.string, browser.id
    end
  end
end
