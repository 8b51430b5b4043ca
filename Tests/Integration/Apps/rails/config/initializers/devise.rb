# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

Devise.setup do |config|
  require 'devise/orm/active_record'

  config.stretches = 1
  config.sign_out_all_scopes = false
  config.warden { |manager| manager.default_strategies(scope: :user).unshift :two_factor_authenticatable }
end
