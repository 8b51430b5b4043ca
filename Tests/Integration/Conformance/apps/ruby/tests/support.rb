# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'minitest/autorun'
require 'minitest/mock'
require 'securerandom'
require 'stringio'
require 'logger'
require 'timeout'
require 'action_dispatch'
require 'action_controller'
require 'action_dispatch/middleware/flash'
require 'warden'
require 'holdfast/sessions'
require 'rack/mock'

# Runs blocks as requests, and keeps the session cookie.
class Visitor
  Result = Struct.new(:status, :headers, :cookies, :value)

  attr_reader :id

  def initialize(app, id = nil)
    @app = app
    @id = id
  end

  def copy(app = @app) = Visitor.new(app, id)

  def visit(headers = {}, &page)
    env = Rack::MockRequest.env_for('/', 'HTTP_COOKIE' => id ? "sid=#{id}" : '', 'REMOTE_ADDR' => '127.0.0.1')
    status, response_headers, = @app.call(env.merge!(headers, 'test.page' => page))
    response_headers = response_headers.to_h.transform_keys(&:downcase)
    cookies = Array(response_headers['set-cookie']).flat_map { _1.split("\n") }
    @id = cookies.grep(/\Asid=/).first&.slice(/=(\w+)/, 1) || id
    Result.new(status, response_headers, cookies, env['test.value'])
  end

  def data = visit(&:to_hash).value

  def user = visit { |_, env| env['warden'].user }.value
end

# Builds apps on the daemon that the suite has started.
module Support
  PAGE = lambda do |env|
    page = env['test.page']
    env['test.value'] = page.call(*[env['rack.session'], env].first(page.arity == 2 ? 2 : 1))
    [env.fetch('test.status', 200), env.fetch('test.headers', {}), []]
  end

  # Does what `protect_from_forgery with: :null_session` does without a token.
  def self.nullify(env)
    controller = Struct.new(:request).new(ActionDispatch::Request.new(env))
    ActionController::RequestForgeryProtection::ProtectionMethods::NullSession.new(controller).handle_unverified_request
  end

  def log = @log ||= StringIO.new

  def unique = SecureRandom.hex(16)

  def store_class = HoldfastSession

  def app(**options)
    warden = Warden::Manager.new(PAGE) { |config| config.failure_app = ->(_) { [401, {}, []] } }
    store = store_class.new(warden, { url: ENV.fetch('APP_URL'), key: 'sid', session_namespace: '-',
                                      logger: Logger.new(log), **options })
    store_class == HoldfastSession ? store : ActionDispatch::Cookies.new(store)
  end

  def visitor(**options) = Visitor.new(app(**options))

  def logged_in(user, **options) = visitor(**options).tap { _1.visit { |_, env| env['warden'].set_user(user) } }

  def log_in(browser, **scopes)
    scopes.each { |scope, id| browser.visit { |_, env| env['warden'].set_user(id, scope:) } }
    browser
  end

  def users(browser) = browser.visit { |_, env| %i[user admin].map { env['warden'].user(_1) } }.value

  def seconds_left(visitor) = HoldfastSession.ask('SESSION.GET', visitor.id, 'NOTOUCH')[3] / 1000.0

  def wait_until = Timeout.timeout(30) { sleep 0.005 until yield }

  # Passes each command to the handler, with a lambda that sends it.
  def intercepting(handler, &)
    backend = Holdfast::Sessions::Connection.for(Holdfast::Sessions::Helpers.client.settings)
    original = backend.method(:call)
    backend.stub(:call, ->(command) { handler.call(command, -> { original.call(command) }) }, &)
  end

  # Rejects an option that an older daemon lacks.
  def with_older_daemon(&)
    intercepting(lambda do |command, send|
      is_new = command.first == 'SESSION.CREATE' && command.include?('IFNOTREVOKED')
      is_new ? raise(Redis::CommandError, 'ERR SESSION: argument 3 is not a valid option; allowed: IP') : send.call
    end, &)
  end

  # Makes one command fail, by default as it does without a master.
  def failing(name, reply = 'NOMASTER x', &)
    intercepting(->(command, send) { command.first == name ? raise(Redis::CommandError, reply) : send.call }, &)
  end
end
