# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Revokes a Devise user's sessions once a new password, a deactivation or a deletion is committed. Devise rejects
    # them only at their next request, so they would stay in the device list and keep their sockets.
    module AccountChanges
      # Devise calls this hook when a model declares its modules.
      module Declaration
        def devise_modules_hook!
          super
          return if include?(AccountChanges)

          before_update :note_holdfast_deactivation
          after_update :note_holdfast_password_change
          after_commit :revoke_holdfast_sessions
          after_rollback :forget_holdfast_changes
          include AccountChanges
        end
      end

      class << self
        def password_changed(user)
          revoke(user, is_closed: false) do |visit, _names|
            # A copy of this session's cookie must not gain the new password's login.
            visit.rotate
          end
        end

        # The request keeps its flash and its other logins. `on_revoke` is not called, because it may expect the record
        # to exist, and Devise refuses the remember-me cookies anyway.
        def closed(user)
          revoke(user, is_closed: true) { |visit, names| visit.remove_logins(names) } if revokes_closed?
        end

        # Compares with the stored record, because an app's condition can be false for other reasons, as in a job.
        def deactivating?(user)
          return false unless user.has_changes_to_save? && revokes_closed? && indexed?(user) && inactive?(user)

          !inactive?(user.class.base_class.unscoped.find(user.id_in_database))
        rescue ::ActiveRecord::RecordNotFound
          false
        end

        # Anybody can lock an account by guessing passwords, so that does not count.
        def inactive?(user)
          !user.active_for_authentication? && !locked_by_failures?(user)
        rescue StandardError => e
          Helpers.client.settings.warn_once("active_for_authentication? raised #{e.class} during a save; " \
                                            'call logout_everywhere if such a save deactivates a user')
          false
        end

        private

        def revokes_closed? = Helpers.configured? && Helpers.client_for(nil).settings[:revoke_closed_accounts]

        def locked_by_failures?(user)
          user.try(:access_locked?) && user.respond_to?(:failed_attempts) && user.send(:attempts_exceeded?)
        end

        # Spares the current request's session, and yields its visit if the user is logged in there.
        def revoke(user, is_closed:)
          return unless indexed?(user)

          client = Helpers.client_for(nil)
          names = UserNames.of(user, client.settings)
          visit = Visit.of(CurrentRequest.env)
          kept = visit.tap(&:settle_id) if visit&.users&.intersect?(names)
          invalidate_tokens(client.settings, names) unless is_closed
          # Accounts are often closed in bulk. But only the logout's marker bars an adoption, so it needs the replicas.
          nowait = is_closed && !client.settings.adopts?
          names.each { |name| client.log_out_all(name, except: kept&.id_for(name), nowait:) }
          yield kept, names if kept
        rescue Error
          # The client has logged the error. The change is committed, and Devise rejects the sessions.
          nil
        end

        # The change is committed, so a failure must neither fail the app's request nor spare the sessions.
        def invalidate_tokens(settings, names)
          RememberMe.new(settings).invalidate(names)
        rescue StandardError => e
          settings.log("cannot invalidate remember-me tokens after a password change (#{e.class}); check on_revoke")
        end

        # Otherwise, the model's id could be another user's name.
        def indexed?(user)
          Helpers.configured? && !Helpers.client_for(nil).settings[:user_from] && !user.to_key.nil? &&
            UserNames.mappings.each_value.any? { |mapping| user.is_a?(mapping.to) }
        end
      end

      private

      # A later save in the same transaction would hide these changes from after_commit.

      def note_holdfast_deactivation
        @has_holdfast_deactivation = true if AccountChanges.deactivating?(self)
      end

      def note_holdfast_password_change
        return unless respond_to?(:valid_password?)

        @has_new_holdfast_password = true if saved_change_to_attribute?(:encrypted_password)
      end

      def forget_holdfast_changes = (@has_new_holdfast_password = @has_holdfast_deactivation = false)

      def revoke_holdfast_sessions
        has_new_password = @has_new_holdfast_password && !destroyed?
        is_closed = destroyed? || (@has_holdfast_deactivation && AccountChanges.inactive?(self))
        forget_holdfast_changes
        AccountChanges.password_changed(self) if has_new_password
        AccountChanges.closed(self) if is_closed
      end
    end
  end
end
