# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# A customer, who logs in with a one-time code.
class User < ActiveRecord::Base
  devise :two_factor_authenticatable, :registerable, :rememberable, otp_secret_encryption_key: 'k' * 32
end
