# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Changes accounts without a session.
class AccountsController < ActionController::API
  # Creates a user and an operator with the same name and id. The name is also the key for one-time codes.
  def create
    account = { email: params[:name], password: params[:password] }
    user = User.create!(**account, otp_required_for_login: true, otp_secret: ROTP::Base32.encode(params[:name]))
    Operator.create!(**account, id: user.id)
    render json: {}
  end

  # Changes an operator's password in a transaction that saves the record again.
  def change_password
    operator = Operator.find_by!(email: params[:name])
    Operator.transaction do
      operator.update!(password: params[:password])
      operator.update!(updated_at: 1.minute.from_now)
      raise ActiveRecord::Rollback if params[:rollback]
    end
    render json: {}
  end

  def close_account
    operator = Operator.find_by!(email: params[:name])
    Operator.transaction do
      case params[:how]
      when 'delete' then operator.destroy!
      when 'suspend' then operator.update!(suspended: true)
      when 'lock' then operator.lock_access!
      end
      raise ActiveRecord::Rollback if params[:rollback]
    end
    render json: {}
  end
end
