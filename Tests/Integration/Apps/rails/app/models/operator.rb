# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# A member of staff. Operators have their own Devise scope, and their ids overlap with those of users.
class Operator < ActiveRecord::Base
  devise :database_authenticatable, :lockable, unlock_strategy: :time, maximum_attempts: 2

  def active_for_authentication? = super && !suspended
end
