# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Reads a session by its id, without extending it.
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
        stored = read(id)
        data = Payload.parse(stored.data) if stored.is_a?(Client::Stored)
        data.except(*Payload::OWN_KEYS) if data && !LinkedLogins.refusal(data, @client.settings) { read(_1) }
      end

      private

      def read(id)
        return @client.look_up(id) unless @request

        ip = Origin.ip(@request)
        stored = @client.get(id, ip:, notouch: true)
        stored == :bound_elsewhere ? other_device(id, ip) : stored
      end

      def other_device(id, ip)
        users = @request.get_header(Visit::KEY)&.users || []
        stored = @client.look_up(id, ip:) if users.any?
        stored.is_a?(Client::Stored) && users.include?(stored.user) ? stored : :bound_elsewhere
      end
    end
  end
end
