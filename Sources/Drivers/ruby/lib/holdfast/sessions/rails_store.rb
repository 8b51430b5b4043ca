# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'action_dispatch/middleware/session/abstract_store'
require 'active_support/json'

# HoldfastSession with Rails' session object and cookie jar: `config.session_store :holdfast`.
class HoldfastRailsSession < HoldfastSession
  include ActionDispatch::Session::Compatibility
  include ActionDispatch::Session::StaleSessionCheck
  include ActionDispatch::Session::SessionObject

  def generate_sid = Rack::Session::SessionId.new(super)

  private

  # The Railtie gives the error its status, so that the app's own error page applies.
  def rejected(_request, error) = raise(error)

  def delete_cookie(request, _response, name, options) = request.cookie_jar.delete(name, options)

  def set_cookie(request, _response, cookie)
    request.cookie_jar[key] = cookie if visit_of(request).sends_cookie?
  end
end

# Rails looks up the store's symbol under this name.
ActionDispatch::Session::Holdfast = HoldfastRailsSession
