# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'logger'
require 'rails'
require 'action_controller/railtie'
require 'holdfast/sessions'
require 'redis-actionpack' if ENV.key?('APP_LEGACY')
require_relative 'steps'

# The conformance app for Rails. The Railtie maps a rejected login to status 409.
class ConformanceApp < Rails::Application
  config.root = __dir__
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = 'conformance'
  config.logger = Logger.new($stderr, level: :warn)
  config.log_level = :warn
  config.middleware.use Warden::Manager
  if ENV.key?('APP_LEGACY')
    config.session_store :redis_store, servers: [Steps.legacy_server], expire_after: 7200
  else
    config.session_store :holdfast, **Steps.store_options
  end
  routes.append do
    get '/ready', to: ->(_) { [200, {}, []] }
    Steps::ROUTES.each_key { |path| get path, to: "steps##{path == '/page' ? 'page' : 'index'}" }
  end
end

# Renders with Action View, and logs out as Devise does.
class RailsSteps < Steps
  private

  def render(key)
    @env['action_controller.instance'].render_to_string(inline: '<%= session[key] %>', locals: { key: }).presence
  end

  def logout
    warden.logout(:default)
    @request.reset_session
  end
end

ConformanceApp.initialize!

# Runs the steps.
class StepsController < ActionController::Base
  prepend_before_action { Steps::ROUTES.fetch(request.path).each { |key, value| request.session_options[key] = value } }

  def index
    body = RailsSteps.new(request).run
    # Without this header, Rack::ETag would buffer a streamed body.
    headers['Last-Modified'] = Time.now.httpdate
    self.response_body = body
  end

  def page = index
end

run ConformanceApp
