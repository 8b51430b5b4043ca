# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'holdfast/sessions'
require_relative 'steps'

map('/ready') { run ->(_) { [200, {}, []] } }
map '/' do
  if ENV.key?('APP_LEGACY')
    require 'redis-rack'
    use Rack::Session::Redis, redis_server: Steps.legacy_server, expire_after: 7200
  else
    use HoldfastSession, Steps.store_options
  end
  use Warden::Manager
  run(lambda do |env|
    request = Rack::Request.new(env)
    request.session_options.update(Steps::ROUTES.fetch(request.path))
    [200, {}, Steps.new(request).run]
  rescue Holdfast::Sessions::SessionLimitError
    [409, {}, []]
  end)
end
