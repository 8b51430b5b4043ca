# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'action_dispatch'
require 'action_dispatch/railtie'
require_relative 'rails_store'

module Holdfast
  module Sessions
    # Gives the gem's errors their HTTP statuses in Rails, and connects it to Devise's models.
    class Railtie < Rails::Railtie
      # Rails renders the page for a rejected login outside the session middleware.
      class PrivateRejections
        def initialize(app)
          @app = app
        end

        def call(env)
          @app.call(env).tap { |_, headers| CacheControl.make_private(headers) if env[Visit::KEY]&.rejection }
        end
      end

      config.app_middleware.insert_before(0, PrivateRejections)

      config.action_dispatch.rescue_responses.merge!(
        SessionLimitError.name => :conflict, UnavailableError.name => :service_unavailable,
        SessionBusyError.name => :service_unavailable
      )

      ActiveSupport.on_load(:active_record) { singleton_class.prepend(AccountChanges::Declaration) }
    end
  end
end
