# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'
require 'active_support/key_generator'
require 'active_support/messages/rotation_configuration'

# Earlier copies of a cookie from Rails' CookieStore. Tests/Integration/Apps/rails covers the hook in a whole app.
class CookieStoreFallbackTest < Minitest::Test
  include Support

  COOKIE_SETTINGS = {
    'action_dispatch.key_generator' => ActiveSupport::KeyGenerator.new('for tests', iterations: 1),
    'action_dispatch.signed_cookie_salt' => 'signed cookie',
    'action_dispatch.cookies_serializer' => :json,
    'action_dispatch.cookies_rotations' => ActiveSupport::Messages::RotationConfiguration.new
  }.freeze

  def store_class = HoldfastRailsSession

  def old_visitor(session_id, logins, nonce: unique, serializer: :json, **options)
    settings = COOKIE_SETTINGS.merge('action_dispatch.cookies_serializer' => serializer)
    jar = ActionDispatch::Request.new(settings.dup).cookie_jar
    jar.signed['sid'] = { value: { session_id:, nonce:, **logins.transform_keys { "warden.user.#{_1}.key" } } }
    store = app(fallback: Holdfast::Sessions::CookieStoreFallback.new('sid', **options), since: Date.today)
    Visitor.new(->(env) { store.call(env.merge!(settings)) }, Rack::Utils.escape(jar['sid']))
  end

  def test_a_copy_from_before_the_logout_of_one_scope_does_not_undo_a_logout
    earlier = old_visitor(session_id = unique, { user: user = unique, admin: unique })
    browser = old_visitor(session_id, { user: })
    assert_equal [user, nil], users(browser)
    browser.visit(&:clear)
    assert_equal [[nil, nil], []], [users(earlier), HoldfastSession.devices(user)]
  end

  def test_a_copy_from_before_the_login_does_not_displace_the_login
    assert_equal [nil, nil], users(old_visitor(session_id = unique, {}))
    assert_equal [user = unique, nil], users(old_visitor(session_id, { user: }))
  end

  def test_the_former_id_is_readable_but_is_no_cookie
    browser = old_visitor(former_id = unique, { user: unique })
    seen = browser.visit { |session| [session.id.to_s, session[:former_session_id]] }.value
    assert_equal [browser.id, former_id], seen
    assert_empty Visitor.new(app, former_id).data
  end

  def test_overlapping_requests_of_a_guest_keep_their_changes
    browser = old_visitor(unique, {})
    tab = browser.copy
    browser.visit do |session, env|
      session['a'] = 1
      tab.visit { |other| other['b'] = 2 }
      env['warden'].set_user('ann', scope: :user)
    end
    assert_equal [1, 2, 'ann'], browser.data.values_at('a', 'b', 'warden.user.user.key')
  end

  def test_a_marshaled_cookie_that_cannot_be_converted_to_json_is_logged_and_ignored
    values = ["\xFF\x00".b, "\xFF\x00", { "\xFF".b => 1 }, 200.times.reduce([]) { |inner, _| [inner] }]
    values.each do |nonce|
      browser = old_visitor(unique, { user: user = unique }, nonce:, serializer: :marshal)
      assert_equal [nil, nil], users(browser)
      assert_equal [user, nil], users(log_in(browser, user:))
    end
    assert_includes log.string, 'cannot decode a session of the previous store'
  end

  def test_a_marshaled_cookie_keeps_the_types_of_its_keys
    nonce = { id: { 7 => 1 } }
    assert_equal nonce, old_visitor(unique, {}, nonce:, serializer: :marshal).data['nonce']
  end

  def test_a_logout_leaves_the_other_devices_logged_in
    old_visitor(unique, { user: user = unique }).visit(&:clear)
    assert_equal [user, nil], users(old_visitor(unique, { user: }))
  end

  # Warden changes the session_id at the login of each scope.
  def test_once_per_user_refuses_a_copy_with_an_earlier_session_id
    earlier = old_visitor(unique, { admin: admin = unique }, once_per_user: true)
    browser = old_visitor(unique, { admin:, user: user = unique }, once_per_user: true)
    tabs = Array.new(4) { browser.copy }
    assert_equal [[user, admin]] * 4, tabs.map { |tab| Thread.new { users(tab) } }.map(&:value)
    tabs.first.visit(&:clear)
    assert_equal [nil, nil], users(earlier)
  end

  def test_a_request_can_be_repeated_after_an_outage_during_the_adoption
    browser = old_visitor(unique, { user: user = unique })
    outage = ->(command, send) { command.include?('USER') ? raise(Redis::CommandError, 'NOMASTER x') : send.call }
    assert_equal 503, intercepting(outage) { browser.visit(&:to_hash).status }
    assert_equal [user, nil], users(browser)
  end
end
