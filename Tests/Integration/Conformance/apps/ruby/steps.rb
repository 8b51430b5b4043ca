# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'json'
require 'warden'

# The conformance protocol's steps, with Rack's session and Warden. The Rails app overrides what Rails does differently.
class Steps
  ROUTES = { '/do' => {}, '/page' => {}, '/listed' => {}, '/unlocked' => { lock: false },
             '/patient' => { lock: true, lock_wait: 20 } }.freeze

  def self.store_options
    { url: ENV.fetch('APP_URL'), password: ENV.fetch('APP_PASSWORD', nil), protocol: ENV['APP_PROTOCOL']&.to_i,
      timeout: ENV['APP_TIMEOUT']&.to_f, idle_seconds: ENV['APP_IDLE']&.to_i, lock: ENV['APP_LOCK']&.eql?('1'),
      limit: ENV['APP_LIMIT']&.to_i, limit_policy: ENV.fetch('APP_LIMIT_POLICY', nil), bind: ENV.fetch('APP_BIND', nil),
      session_namespace: ENV.fetch('APP_NAMESPACE', '-'), lock_paths: ['/listed'], last_write_wins: ['free'],
      lock_wait: ENV['APP_LOCK_WAIT']&.to_f, migrate: ENV.key?('APP_MIGRATE') && { namespace: 'sess', database: 2 } }
  end

  def self.legacy_server = { path: ENV.fetch('APP_URL'), db: 2, namespace: 'sess' }

  def initialize(request)
    @request = request
    @env = request.env
  end

  # Returns the response body.
  def run
    steps = JSON.parse(@request.params.fetch('steps'))
    json = JSON.generate(steps.map { |name, *args| query(name, *args) })
    return [json] unless steps.last.first == 'stream'

    Enumerator.new do |body|
      body << ' '
      gate(steps.last.last)
      body << json
    end
  end

  private

  def session = @request.session

  def warden = @env['warden']

  def query(name, argument = nil, value = nil)
    case name
    when 'get' then session[argument]
    when 'render' then render(argument)
    when 'count' then session[argument] = session[argument].to_i + 1
    when 'user' then warden.user
    when 'devices' then HoldfastSession.devices(warden.user, current: @env).map { _1.merge(userAgent: _1[:user_agent]) }
    when 'loginFailed' then HoldfastSession.count_failed_login(argument, @env)
    else
      act(name, argument, value)
      nil
    end
  end

  def act(name, argument, value)
    case name
    when 'release' then HoldfastSession.release(@env)
    when 'set' then session[argument] = value
    when 'append' then session[argument] = "#{session[argument]}#{value}"
    when 'delete' then session.delete(argument)
    when 'login' then warden.set_user(argument)
    when 'logout' then logout
    when 'rotate' then @request.session_options[:renew] = true
    when 'clear' then session.clear
    when 'expire' then @request.session_options[:expire_after] = argument
    when 'revoke' then HoldfastSession.revoke(warden.user, argument)
    when 'logoutOthers' then HoldfastSession.logout_everywhere(warden.user, but: @env)
    when 'logoutEverywhere' then HoldfastSession.logout_everywhere(argument)
    when 'gate' then gate(argument)
    when 'fail' then raise 'the fail step'
    end
  end

  def render(key) = session[key]

  def logout = warden.logout

  def gate(name)
    path = File.join(ENV.fetch('APP_GATES'), name)
    File.write("#{path}.reached", '')
    deadline = Time.now + 60
    sleep 0.02 until File.exist?("#{path}.open") || Time.now > deadline
  end
end
