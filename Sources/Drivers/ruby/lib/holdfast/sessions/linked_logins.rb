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

      # The links of those users who are still logged in. An earlier release leaves a link behind at a logout.
      def self.ids_in(data, settings)
        ids = data[Payload::LOGINS_KEY]
        ids.is_a?(Hash) ? ids.slice(*settings.users_in(data), data[Payload::USER_KEY].to_s) : {}
      end

      # Returns :revoked or :bound_elsewhere if a linked session is unusable, or nil. The block reads a session.
      def self.refusal(data, settings, &)
        replies = ids_in(data, settings).values.map(&)
        replies.include?(nil) ? :revoked : replies.find { |reply| reply == :bound_elsewhere }
      end

      # Every write extends the main session, but a read extends a linked one only once per interval.
      def self.outlasting(idle) = [idle + Record::SLIDE_SECONDS, Lifetimes::MAX].min

      def initialize(client, stored_ids = nil)
        @client = client
        @stored = stored_ids.is_a?(Hash) ? stored_ids : {}
        @ids = @stored.dup
        @live_ids = @ids.values
      end

      # The user's previous link stays until the new one is stored, unless it would count against the session limit.
      def add(user, id, idle:, **options)
        remove(user) if options[:limit]
        @client.create(DATA, id:, user:, idle: LinkedLogins.outlasting(idle), **options)
        @live_ids << id
        @ids[user] = id
      end

      # Returns false if the user's linked session had been revoked.
      def remove(user)
        id = @ids[user] or return true
        was_live = @client.destroy(id).first == 1
        @live_ids.delete(@ids.delete(user))
        was_live
      end

      def expire_after(idle:, **options)
        @ids.each_value { |id| @client.touch(id, idle: LinkedLogins.outlasting(idle), **options) }
      end

      # Records that the main session now has these users, and revokes the other linked sessions.
      def stored(users)
        @stored = @ids.slice(*users)
        discard_unstored
      end

      # Records that the write was refused. The session may live on under another id, so these users keep their
      # previous links. The others have logged out, which must hold there too.
      def not_stored(users)
        @stored = @stored.slice(*users)
        discard_unstored
      end

      # Never fails: the error is logged, and a linked session expires by itself.
      def discard_unstored
        (@live_ids - @stored.values).each { |id| @client.destroy(id) }
      rescue Error
        nil
      ensure
        @ids = @stored.dup
        @live_ids = @ids.values
      end
    end
  end
end
