# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A revocation that the app did not ask for. In the unnamed namespace, another app's user can have the same id, so
    # it spares the sessions that have another app's label.
    class AutomaticRevocation
      # `kept` is the visit whose session stays, or nil.
      def initialize(client, kept)
        @client = client
        @kept = kept
      end

      def revoke(user, nowait: false)
        if own_handles(user)
          marker = AppLogouts.new(@client).record(user)
          # A session may have been adopted before the marker existed.
          handles = own_handles(user)
        end
        return @client.log_out_all(user, except: @kept&.id_for(user), nowait:) unless handles

        warn_about_other_app(user)
        Revocation.sum([marker, *kill(user, handles)])
      end

      # Accounts are often closed in bulk. But only the logout's marker bars an adoption, so replicas must then have it.
      def revoke_closed(user) = revoke(user, nowait: !@client.settings.adopts?)

      private

      def warn_about_other_app(user)
        @client.settings.log("user #{user} stays logged in to another app without a namespace; if the apps share " \
                             'their users, give them the same session_namespace, so that a change to an account ' \
                             'applies to all of them', :warn)
      end

      def kill(user, handles) = (handles - [@kept&.handle_for(user)]).map { |handle| @client.kill(user, handle) }

      # Returns nil unless the user is known to have a session of another app.
      def own_handles(user)
        own, foreign = shared_sessions(user).partition { |device| own?(device) }
        own.map { |device| device[:handle] } if foreign.any?
      end

      def shared_sessions(user)
        @client.settings.namespace&.started? ? [] : @client.list(user)
      rescue UnavailableError => e
        # Logouts are exempt from this limit, and losing one is worse than logging out too many.
        e.code == 'OVERLOADED' ? [] : raise
      end

      def own?(device) = [nil, @client.settings.label].include?(Payload.parse(device[:meta]&.b)&.fetch('app', nil))
    end
  end
end
