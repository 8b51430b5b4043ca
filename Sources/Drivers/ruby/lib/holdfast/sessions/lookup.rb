# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Reads or changes a session by its id. A read does not extend it.
    #
    # A visitor may have sent the id in a header or the body, so only a job and the current user's other devices are
    # exempt from the IP binding.
    class Lookup
      # `request` is nil in a job.
      def initialize(client, request)
        @client = client
        @request = request
      end

      # Returns the session's data, or nil.
      def data(id)
        _, data = find(id)
        KeyTypes.decode(data, @client.settings) if data
      end

      # Replaces a live session's data, and returns whether it did. A login or a logout needs a new id, which only the
      # session's own request can deliver. A login is therefore refused, and a logout ends the session.
      def write(id, new_data)
        stored, data = find(id)
        return false unless data

        changed = Contents.new(new_data.to_hash, @client.settings).members.compact.merge(data.slice(*Payload::OWN_KEYS))
        before, after = [data, changed].map { |version| users(version, stored) }
        @client.destroy(id) if (before - after).any?
        return false unless before.sort == after.sort

        @client.set(id, JSON.generate(changed), version: stored.version, merge: JSON.generate(data))
      end

      private

      def find(id)
        stored = read(id) if Record::ID_FORMAT.match?(id.to_s.b)
        data = Payload.parse(stored.data) if stored.is_a?(Client::Stored)
        [stored, data] if data && !LinkedLogins.refusal(data, @client.settings) { read(_1) }
      end

      def users(data, stored) = @client.settings.users_in(data) | ([data[Payload::USER_KEY].to_s] & [stored.user])

      def read(id)
        return @client.look_up(id) unless @request

        ip = Origin.ip(@request)
        stored = @client.get(id, ip:, notouch: true)
        stored == :bound_elsewhere ? other_device(id) : stored
      end

      # The users of another namespace are different people.
      def current_users
        visit = Visit.of(@request.env)
        visit && visit.settings.namespace == @client.settings.namespace ? visit.users : []
      end

      def other_device(id)
        users = current_users
        stored = @client.look_up(id) if users.any?
        stored.is_a?(Client::Stored) && users.include?(stored.user) ? stored : :bound_elsewhere
      end
    end
  end
end
