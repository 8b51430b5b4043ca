# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'logger'
require 'rails'
require 'active_record/railtie'
require 'action_controller/railtie'
require 'action_view/railtie'
require 'action_cable/engine'
require 'devise'
require 'devise-two-factor'
require 'holdfast/sessions'

# A Rails app with Devise, two scopes, a second factor and Action Cable.
class Shop < Rails::Application
  config.load_defaults 6.1
  config.root = File.dirname(__dir__)
  config.cache_classes = true
  config.eager_load = false
  config.secret_key_base = 'a secret that only these tests use'
  config.logger = ActiveSupport::Logger.new($stderr)
  config.log_level = :warn
  config.action_dispatch.cookies_serializer = :json
  config.action_cable.cable = { 'adapter' => 'async' }
  config.action_cable.connection_class = -> { GreetingConnection }
end
