# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'action_dispatch'
require 'action_dispatch/railtie'
require_relative 'rails_store'

module Holdfast
  module Sessions
    # Gives the gem's errors their HTTP statuses in Rails, and connects it to Devise's models.
    class Railtie < Rails::Railtie
      config.action_dispatch.rescue_responses.merge!(
        SessionLimitError.name => :conflict, UnavailableError.name => :service_unavailable,
        SessionBusyError.name => :service_unavailable
      )

      ActiveSupport.on_load(:active_record) { singleton_class.prepend(AccountChanges::Declaration) }
    end
  end
end
