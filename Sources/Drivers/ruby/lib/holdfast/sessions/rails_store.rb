# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'action_dispatch/middleware/session/abstract_store'
require 'active_support/json'

# HoldfastSession with Rails' session object and cookie jar: `config.session_store :holdfast`.
class HoldfastRailsSession < HoldfastSession
  include ActionDispatch::Session::Compatibility
  include ActionDispatch::Session::StaleSessionCheck
  include ActionDispatch::Session::SessionObject

  def initialize(app, options = {})
    super(app, options.dup)
    # Rails adds a `same_site` of its own, which may yield nothing.
    @has_same_site = options.key?(:same_site)
  end

  def generate_sid = Rack::Session::SessionId.new(super)

  private

  # The Railtie gives the error its status, so that the app's own error page applies.
  def rejected(_request, error) = raise(error)

  def delete_cookie(request, _response, name, options) = request.cookie_jar.delete(name, options)

  def add_cookie(request, _response, cookie) = (request.cookie_jar[key] = cookie)

  # The cookie jar drops a secure cookie unless Rails itself sees HTTPS.
  def https?(request) = request.ssl?

  def default_same_site(request)
    setting = request.get_header('action_dispatch.cookies_same_site_protection')
    (setting.respond_to?(:call) ? setting.call(request) : setting) || :lax
  end
end

# Rails looks up the store's symbol under this name.
ActionDispatch::Session::Holdfast = HoldfastRailsSession
