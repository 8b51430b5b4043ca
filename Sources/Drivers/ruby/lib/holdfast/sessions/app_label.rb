# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'openssl'

module Holdfast
  module Sessions
    # Identifies the app that created a session, so that apps in the unnamed namespace can be told apart.
    module AppLabel
      def self.of(settings)
        secret = rails_secret
        key = secret || "#{settings.cookie_name}:#{settings.url_database || 0}"
        "#{secret ? 'rails' : 'rack'}:#{OpenSSL::HMAC.hexdigest('SHA256', key, 'holdfast app label')[0, 8]}"
      end

      def self.rails_secret
        ::Rails.application.secret_key_base if defined?(::Rails.application.secret_key_base)
      rescue ArgumentError
        # Rails raises this if no secret is configured.
        nil
      end
      private_class_method :rails_secret
    end
  end
end
