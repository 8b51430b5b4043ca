# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # One watched session. It ends with any login that it had, because a socket may have been opened for that login.
    class Watch
      attr_reader :client, :callback

      # `ids` are the session's id, and those of its linked logins as far as they are known.
      def initialize(client, ids, callback)
        @client = client
        @id, *@linked_ids = ids
        @callback = callback
      end

      def inspect = "#<#{self.class}>"

      # Returns the handles and users whose events can affect the session, or nil if it has ended.
      def read
        main = client.look_up(@id, full: true)
        # The end of a replaced id's grace period causes no event.
        return unless main.is_a?(Client::Stored) && main.id.nil?

        data = Payload.parse(main.data) or return
        @linked_ids |= LinkedLogins.ids_in(data, client.settings).values
        linked = @linked_ids.map { |id| client.look_up(id, full: true) }
        subjects([main, *linked.grep(Client::Stored)], data) if linked.all?
      end

      private

      # The data also names users who have no link yet.
      def subjects(sessions, data)
        users = sessions.filter_map(&:user) | client.settings.users_in(data)
        sessions.map { |session| ['session', session.handle] } + users.map { |user| ['user', user] }
      end
    end
  end
end
