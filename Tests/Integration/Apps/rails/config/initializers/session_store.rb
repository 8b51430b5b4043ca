# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

if ENV.key?('APP_COOKIE_STORE')
  Rails.application.config.session_store :cookie_store, key: '_app_session'
else
  Rails.application.config.session_store(
    :holdfast,
    url: ENV.fetch('APP_URL'), session_namespace: 'shop',
    key: '_app_session',
    fallback: Holdfast::Sessions::CookieStoreFallback.new('_app_session'), since: Date.today
  )
end
