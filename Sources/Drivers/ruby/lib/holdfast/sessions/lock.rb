# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A held lock or turn. A lock is renewed, so that it lasts as long as its request but expires soon after a crash.
    class Lock
      # Bounds the lock of a request that hangs to an hour.
      RENEWALS_MAX = 3600 / Renewals::INTERVAL_SECONDS

      attr_reader :token
      # The lock moves with a regenerated session.
      attr_writer :id

      def initialize(client, id, token, is_exclusive: true)
        @client = client
        @id = id
        @token = token
        @is_exclusive = is_exclusive
        @tick_count = 0
        Renewals.add(self) if is_exclusive
      end

      def exclusive? = @is_exclusive

      # Like Client#set, and releases the lock unless that fails. `release` must still follow.
      def write(id, data, **options)
        @client.set(id, data, **options, token:, unlock: true).tap { |version| stop if version }
      end

      def release
        return if @is_released

        stop
        @client.unlock(@id, token)
      end

      # Returns false after the last renewal. The timer's first call renews nothing, because the lock may be brand new.
      def renew
        @tick_count += 1
        # With a thread for each, a renewal that waits for one shard's failover delays no other.
        @renewal = Thread.new { @client.extend_lock(@id, token) } unless @tick_count == 1 || @renewal&.alive?
        @tick_count <= RENEWALS_MAX
      rescue ThreadError
        # The process is out of threads, and the next attempt precedes the lock's expiry.
        true
      end

      private

      def stop
        @is_released = true
        Renewals.delete(self) if exclusive?
      end
    end
  end
end
