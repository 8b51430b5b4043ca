# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'digest'

module Holdfast
  module Sessions
    # Prepares the data of another store's session, and links its additional logins.
    #
    # The daemon refuses the link of a user who was logged out everywhere, so the first read ends such a session.
    class Adoption
      # Returns nil if the block cannot decode or convert a session, because the error would recur in each of the
      # visitor's requests.
      def self.converting(settings)
        yield
      rescue StandardError, SystemStackError => e
        # The error's message could quote the session's data.
        settings.log("cannot decode a session of the previous store (#{e.class}); leaving it unchanged")
        nil
      end

      def initialize(client, id, data, user = nil)
        @client = client
        @id = id
        @data = Contents.new(data, client.settings).members.compact.except(*Payload::OWN_KEYS)
        @user, *@other_users = [*user, *client.settings.users_in(@data)].uniq
      end

      # Yields the text and the user to a block that stores the session, and returns the block's result. Returns nil
      # if the session is too large or has an invalid user, which the client has logged.
      def store(**attributes)
        links = @other_users.to_h { |user| [user, link_id(user)] }
        created = link(links, **attributes)
        data = links.any? ? @data.merge(Payload::LOGINS_KEY => links) : @data
        result = yield JSON.generate(data), @user
        discard(created)
        result
      rescue Error => e
        unstorable?(e) ? discard(links.values) : raise
      end

      private

      def unstorable?(error) = error.code == 'TOOBIG' || error.message.include?(' user ID ')

      def discard(ids)
        ids.each { |id| @client.destroy(id) } unless ids.empty? || @client.look_up(@id)
        nil
      end

      # Concurrent requests must arrive at the same links.
      def link_id(user) = Digest::SHA256.hexdigest(JSON.generate(['link', @id, user]))

      # Returns the ids that this request created.
      def link(links, idle:, **attributes)
        idle = LinkedLogins.outlasting(idle)
        links.filter_map do |user, id|
          id if @client.adopt(LinkedLogins::DATA, id:, user:, idle:, **attributes) == :created
        end
      end
    end
  end
end
