# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Adds the greeting that the suite waits for to the manual's connection.
class GreetingConnection < ApplicationCable::Connection
  def connect
    super
    transmit(type: 'greeting', user: current_user.email)
  end
end
