# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# The pages of a visitor. The parameter `scope` selects the operator instead of the user.
class PagesController < ApplicationController
  def me = render(json: { user: current_user&.email, operator: current_operator&.email })

  def token = render(json: { token: form_authenticity_token })

  def devices = render(json: HoldfastSession.devices(account, current: request.env))

  def revoke = render(json: HoldfastSession.revoke(account, params[:handle]).to_h)

  def logout_everywhere = render(json: HoldfastSession.logout_everywhere(account).to_h)

  private

  def account = params[:scope] == 'operator' ? current_operator : current_user
end
