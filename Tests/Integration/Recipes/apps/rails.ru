# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'logger'
require 'rails'
require 'action_controller/railtie'
require_relative 'cart'

NATIVE = ENV.fetch('APP_VARIANT') == 'native'
# Bundler would load these.
(NATIVE ? %w[holdfast/sessions] : %w[connection_pool redis-actionpack]).each { |name| require name }

# The recipe is this app's only initializer.
class Shop < Rails::Application
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = 'recipes'
  config.logger = Logger.new($stderr, level: :warn)
  config.log_level = :warn
  config.action_dispatch.rescue_responses['Redis::CommandError'] = :service_unavailable unless NATIVE
  initializer(:recipe, after: :load_config_initializers, before: :build_middleware_stack) do
    load NATIVE ? './block2' : './block1'
  end
  routes.append { get '/:page', to: Cart }
end

Shop.initialize!
use Rack::Config, &Cart::HTTPS
run Shop
