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

      def revoke(user)
        own, foreign = shared_sessions(user).partition { |device| own?(device) }
        return @client.log_out_all(user, except: @kept&.id_for(user)) if foreign.empty?

        handles = own.map { |device| device[:handle] } - [@kept&.handle_for(user)]
        Revocation.sum(handles.map { |handle| @client.kill(user, handle) })
      end

      private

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
