# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'json'

# The endpoint of the Rack and Rails apps.
module Cart
  def self.call(env)
    request = Rack::Request.new(env)
    return [200, {}, []] if request.path == '/ready'

    cart = request.session[:cart] || []
    items = JSON.parse(request.params['steps'])
    sleep(0.02 * items.size)
    request.session[:cart] = cart += items
    [200, {}, [cart.to_json]]
  end

  # Rack sets a secure cookie only over HTTPS.
  HTTPS = ->(env) { env['HTTPS'] = 'on' }
end
