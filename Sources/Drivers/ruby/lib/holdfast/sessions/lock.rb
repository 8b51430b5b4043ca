# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A held session lock. A thread renews it, so that it lasts as long as its request but expires soon after a crash.
    class Lock
      # Bounds the lock of a request that hangs to an hour.
      RENEWALS_MAX = 720

      attr_reader :token
      # The lock moves with a regenerated session.
      attr_writer :id

      def self.renewal_seconds = 5

      # Returns nil if the id has no session.
      def self.acquire(client, id)
        token = client.lock(id)
        new(client, id, token) if token
      end

      def initialize(client, id, token)
        @client = client
        @id = id
        @token = token
        @mutex = Mutex.new
        @released = ConditionVariable.new
        Thread.new { renew }
      end

      def release
        @mutex.synchronize do
          @is_released = true
          @released.signal
        end
        @client.unlock(@id, token)
      end

      private

      def renew
        RENEWALS_MAX.times do
          break unless held_after_pause?

          @client.extend_lock(@id, token)
        end
      end

      def held_after_pause?
        @mutex.synchronize do
          @released.wait(@mutex, Lock.renewal_seconds) unless @is_released
          !@is_released
        end
      end
    end
  end
end
