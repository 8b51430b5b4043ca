# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Revokes a Devise user's other sessions once a new password is committed. Devise rejects them only at their next
    # request, so they would stay in the device list and keep their sockets.
    module PasswordChanges
      # Devise calls this hook when a model declares its modules.
      module Declaration
        def devise_modules_hook!
          super
          return unless include?(::Devise::Models::DatabaseAuthenticatable) && !include?(PasswordChanges)

          after_update :note_holdfast_password_change
          after_commit :revoke_holdfast_sessions
          after_rollback :forget_holdfast_password_change
          include PasswordChanges
        end
      end

      class << self
        def revoke(user)
          return unless indexed?(user)

          env = CurrentRequest.env
          visit = env&.[](Visit::KEY)
          is_own = visit&.users&.intersect?(UserNames.of(user, visit.settings))
          HoldfastSession.logout_everywhere(user, but: (env if is_own))
          # A copy of this session's cookie must not gain the new password's login.
          visit.rotate if is_own
        rescue Error
          # The client has logged the error. The password has changed, and Devise rejects the other sessions.
          nil
        end

        private

        # Otherwise, the model's id could be another user's name.
        def indexed?(user)
          Helpers.configured? && !Helpers.client.settings[:user_from] &&
            UserNames.mappings.each_value.any? { |mapping| user.is_a?(mapping.to) }
        end
      end

      private

      # A later save in the same transaction would hide the change from after_commit.
      def note_holdfast_password_change
        @has_new_holdfast_password = true if saved_change_to_attribute?(:encrypted_password)
      end

      def forget_holdfast_password_change = (@has_new_holdfast_password = false)

      def revoke_holdfast_sessions
        return unless @has_new_holdfast_password

        forget_holdfast_password_change
        PasswordChanges.revoke(self)
      end
    end
  end
end
