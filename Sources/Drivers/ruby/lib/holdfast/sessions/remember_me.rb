# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The cookies that log a user in without a session, and so would undo a revocation.
    class RememberMe
      # These gems always log in with a cookie of their own.
      GEMS = %i[Authlogic Clearance].freeze

      def initialize(settings)
        @settings = settings
      end

      # Whether the app has such cookies, even if a revocation can invalidate them.
      def used? = !@settings[:on_revoke].nil? || devise_mappings.any? || needs_hook?

      # Invalidates the user's tokens, and returns the Revocation of the block. Raises afterward if some are left.
      def revoking(names)
        invalidate(names)
        revocation = yield
        return revocation if @settings[:on_revoke] || !needs_hook?

        raise RememberMeError, revocation
      end

      def invalidate(names)
        devise_mappings.each { |scope, mapping| names.each { forget(_1, scope, mapping.to) } } if finds_records?
        @settings[:on_revoke]&.call(names.first)
      end

      private

      def devise_mappings = UserNames.mappings.select { |_, mapping| mapping.rememberable? }

      # The results of `user_from` need not be the models' ids.
      def finds_records? = !@settings[:user_from]

      def needs_hook?
        return true if foreign_cookies? || (devise_mappings.any? && !finds_records?)

        GEMS.any? { Object.const_defined?(_1) } || rails_authentication?
      end

      def foreign_cookies?
        names = @settings[:remember_cookies].map { |cookie| (cookie.is_a?(Hash) ? cookie[:name] : cookie).to_s }
        (names - devise_mappings.keys.map { |scope| "remember_#{scope}_token" }).any?
      end

      # `rails generate authentication` writes this concern, whose cookie names a row in the database.
      def rails_authentication?
        concern = ::Authentication if Object.const_defined?(:Authentication)
        concern.is_a?(Module) && concern.private_method_defined?(:find_session_by_cookie)
      end

      # Returns nil if the name belongs to another scope.
      def id_in(name, scope)
        prefix = UserNames.mappings.keys.map { "#{_1}:" }.find { name.start_with?(_1) }
        id = name.delete_prefix(prefix.to_s)
        id if WardenSupport.name_for(scope, id) == name
      end

      # Uses a fresh record, so that the app's unsaved changes stay unsaved.
      def forget(name, scope, model)
        id = id_in(name, scope) or return
        record = model.respond_to?(:unscoped) ? model.unscoped { model.to_adapter.get(id) } : model.to_adapter.get(id)
        return unless record&.remember_created_at

        # Without `expire_all_remember_me_on_sign_out`, Devise would keep this time, and with it the cookies.
        record.remember_created_at = nil
        record.forget_me!
      end
    end
  end
end
