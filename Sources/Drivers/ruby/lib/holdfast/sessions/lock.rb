# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A held lock or turn. A thread renews a lock, so that it lasts as long as its request but expires soon after a
    # crash.
    class Lock
      # Bounds the lock of a request that hangs to an hour.
      RENEWALS_MAX = 720

      attr_reader :token
      # The lock moves with a regenerated session.
      attr_writer :id

      def self.renewal_seconds = 5

      def initialize(client, id, token, is_exclusive: true)
        @client = client
        @id = id
        @token = token
        @is_exclusive = is_exclusive
        @mutex = Mutex.new
        @released = ConditionVariable.new
        Thread.new { renew } if is_exclusive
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

      private

      def stop
        @mutex.synchronize do
          @is_released = true
          @released.signal
        end
      end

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
