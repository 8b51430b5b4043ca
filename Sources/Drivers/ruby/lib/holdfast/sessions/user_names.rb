# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Finds the names under which a user's sessions are indexed.
    module UserNames
      class << self
        # Accepts a name, an id or a model. The first name is the one for a new login.
        def of(user, settings)
          id = id_of(user)
          return [id] if settings[:user_from] || mappings.empty?
          return [id, *(default_name(id) unless settings[:user_key])].uniq unless model?(user)

          scopes = mappings.select { |_, mapping| user.is_a?(mapping.to) }.keys
          scopes.empty? ? [id] : scopes.map { |scope| WardenSupport.name_for(scope, id) }.uniq
        end

        # Devise's scopes. The routes define them, and Rails 8 may not have loaded those outside a request.
        def mappings
          return {} unless defined?(::Devise.mappings)

          ::Rails.application.reload_routes_unless_loaded if defined?(::Rails.application.reload_routes_unless_loaded)
          ::Devise.mappings
        end

        private

        def model?(user) = user.respond_to?(:to_key) || user.respond_to?(:id)

        def id_of(user)
          id = user.respond_to?(:to_key) ? user.to_key&.join(',') : plain_id(user)
          if id.to_s.empty? || id.to_s.start_with?('#<')
            raise ArgumentError, 'holdfast-sessions: the user is missing or has no id'
          end

          id.to_s
        end

        def plain_id(user)
          return user['id'] || user[:id] if user.is_a?(Hash)

          user.respond_to?(:id) ? user.id : user
        end

        # In an app without a User model, a bare id means Devise's default scope.
        def default_name(id)
          scopes = mappings.keys.map(&:to_s)
          return if scopes.intersect?(WardenSupport::MAIN_SCOPES) || scopes.any? { id.start_with?("#{_1}:") }

          WardenSupport.name_for(::Devise.default_scope || scopes.first, id)
        end
      end
    end
  end
end
