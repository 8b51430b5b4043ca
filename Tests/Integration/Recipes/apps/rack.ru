# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'cart'

shop = Rack::Builder.app do
  use Rack::Config, &Cart::HTTPS
  setup = ENV.fetch('APP_VARIANT') == 'native' ? 'block2' : 'block1'
  instance_eval(File.read(setup), setup)
  run Cart
end

run(lambda do |env|
  shop.call(env)
rescue Redis::CommandError
  raise if ENV.fetch('APP_VARIANT') == 'native'

  [503, {}, []]
end)
