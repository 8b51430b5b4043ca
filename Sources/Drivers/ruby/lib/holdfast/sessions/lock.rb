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

      # `session` is set if it was read together with the lock.
      attr_reader :token, :session
      # The lock moves with a regenerated session.
      attr_writer :id

      def self.renewal_seconds = 5

      # Returns nil if the id has no session. Yields once if the lock is not granted immediately. `read` has the
      # options for reading the session.
      def self.acquire(client, id, wait, **read)
        # The daemon must reply before the connection times out.
        attempt = [ATTEMPT_SECONDS_MAX, client.settings[:timeout].to_f * 0.6].min
        deadline = now + wait
        outage_end = now + attempt
        seconds = 0
        session = nil
        begin
          token = client.lock(id, seconds, read: (read if seconds.zero?)) { session = _1 }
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
        new(client, id, token, session) if token
      end

      def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      private_class_method :now

      def initialize(client, id, token, session = nil)
        @client = client
        @id = id
        @token = token
        @session = session
        @mutex = Mutex.new
        @released = ConditionVariable.new
        Thread.new { renew }
      end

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
