# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Accepts requests without a CSRF token, as a guest.
class WebhooksController < ApplicationController
  protect_from_forgery with: :null_session

  def create = render(json: { user: current_user&.email, operator: current_operator&.email })
end
