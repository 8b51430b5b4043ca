# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The additional logins of a session, such as a second Warden scope. Holdfast records one user per session, so each
    # gets a linked session in its own user's index. Revoking a linked session ends the main one at its next read.
    class LinkedLogins
      # Not a JSON object, so that the id of a linked session is useless as a cookie.
      DATA = 'login'

      # The linked sessions' ids by user.
      attr_reader :ids

      def initialize(client, stored_ids = nil)
        @client = client
        @stored = stored_ids.is_a?(Hash) ? stored_ids : {}
        @ids = @stored.dup
      end

      # Returns :revoked or :bound_elsewhere if a linked session is unusable, or nil. The options are SESSION.GET's.
      def refusal(users, **options)
        replies = @ids.slice(*users).values.map { |id| @client.get(id, **options) }
        replies.include?(nil) ? :revoked : replies.find { |reply| reply == :bound_elsewhere }
      end

      def add(user, id, idle:, **options)
        remove(user)
        @client.create(DATA, id:, user:, idle: outlasting(idle), **options)
        @ids[user] = id
      end

      # Returns false if the user's linked session had been revoked.
      def remove(user)
        id = @ids[user] or return true
        was_live = @client.destroy(id).first == 1
        @ids.delete(user)
        was_live
      end

      def expire_after(idle) = @ids.each_value { |id| @client.touch(id, idle: outlasting(idle)) }

      # Records that the main session now has these users, and revokes the other linked sessions.
      def stored(users)
        @stored = @ids.slice(*users)
        discard_unstored
      end

      # Never fails: the error is logged, and a linked session expires by itself.
      def discard_unstored
        (@ids.values - @stored.values).each { |id| @client.destroy(id) }
      rescue Error
        nil
      ensure
        @ids = @stored.dup
      end

      private

      # Every write extends the main session, but a read extends a linked one only once per interval.
      def outlasting(idle) = idle + Record::SLIDE_SECONDS
    end
  end
end
