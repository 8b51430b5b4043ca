# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# A page that counts its visitor's visits, with Rack under puma.
require_relative '../../../Sources/Drivers/ruby/lib/holdfast/sessions'

use HoldfastSession, socket: ENV.fetch('WEB_SOCKET'), session_namespace: '-', user_key: false
run(lambda do |env|
  session = env['rack.session']
  session['visits'] = (session['visits'] || 0) + 1 if env['PATH_INFO'] == '/count'
  [200, { 'Content-Type' => 'text/plain' }, [(session['visits'] || 0).to_s]]
end)
