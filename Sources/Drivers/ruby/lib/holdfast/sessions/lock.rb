# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A held session lock. A thread renews it, so that it lasts as long as its request but expires soon after a crash.
    class Lock
      # Bounds the lock of a request that hangs to an hour.
      RENEWALS_MAX = 720
      ATTEMPT_SECONDS_MAX = 15
      FAILOVER_CODES = %w[NOMASTER UNCERTAIN UNREPLICATED].freeze
      FAILOVER_POLL_SECONDS = 0.1

      attr_reader :token
      # The lock moves with a regenerated session.
      attr_writer :id

      def self.renewal_seconds = 5

      # Returns nil if the id has no session. Yields once if the lock is not granted immediately.
      def self.acquire(client, id, wait)
        # The daemon must reply before the connection times out.
        attempt = [ATTEMPT_SECONDS_MAX, client.settings[:timeout].to_f * 0.6].min
        deadline = now + wait
        outage_end = now + attempt
        seconds = 0
        begin
          token = client.lock(id, seconds)
        rescue Error => e
          if FAILOVER_CODES.include?(e.code) && now < (outage_end ||= now + attempt)
            # A failover delays the holder too, so it does not count toward the wait.
            deadline = now + [wait, FAILOVER_POLL_SECONDS].max
          elsif e.code == 'LOCKBUSY' && now < deadline
            outage_end = nil
          else
            client.log_failure('SESSION.LOCK', e)
            raise
          end
          yield if seconds.zero?
          seconds = [[deadline, outage_end || (now + attempt)].min - now, 0.001].max
          retry
        end
        new(client, id, token) if token
      end

      def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      private_class_method :now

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
