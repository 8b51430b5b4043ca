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
    tokens = clients.map { _1.lock(id, 0).token }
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

# Automatic revocations. Tests/Integration/Apps/rails covers their triggers in Devise.
class AccountChangesTest < Minitest::Test
  include Support

  def close_account(user)
    changes = Holdfast::Sessions::AccountChanges
    changes.stub(:indexed?, true) { changes.closed(user) }
  end

  # Returns a visitor for each kind of previous store.
  def migrating(data)
    id = Rack::Session::SessionId.new(unique)
    HoldfastSession.ask('SET', "rack:session:#{id.private_id}", Marshal.dump(data), 'EX', 600)
    [Visitor.new(app(migrate: true), id.public_id),
     Visitor.new(app(fallback: ->(*) { { data: } }, since: Date.today), unique)]
  end

  def test_a_revocation_covers_labeled_sessions_and_bars_migration
    app
    ['', 'admin:'].each do |scope|
      id = unique
      HoldfastSession.ask('SESSION.CREATE', '{}', 'USER', scope + id, 'META', '{"app":"rails:00000000"}')
      data = { 'warden.user.user.key' => id, 'warden.user.admin.key' => id }
      assert_equal([[id, id]] * 2, migrating(data).map { users(_1) })
      close_account(scope + id)
      assert_equal [[], [{}, {}]], [HoldfastSession.devices(scope + id), migrating(data).map(&:data)]
    end
  end

  def test_closing_an_account_always_revokes_and_waits_during_an_adoption
    logged_in(user = unique)
    cases = [[unique, {}], [user, {}], [unique, { migrate: true }], [unique, { fallback: proc {}, since: Date.today }]]
    logouts = cases.map do |name, options|
      app(**options)
      sent = []
      intercepting(->(command, send) { sent.concat(command) && send.call }) { close_account(name) }
      [sent.count('SESSION.LOGOUTALL'), sent.count('NOWAIT')]
    end
    assert_equal [[1, 1], [1, 1], [1, 0], [1, 0]], logouts
  end
end
