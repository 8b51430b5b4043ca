# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A pool of redis-rb connections, so that a command that waits blocks only its own request.
    class Connection
      IDLE_MAX = 32
      NAMESPACE_CHANNEL = '__holdfast__:namespace'
      GAP_CHANNEL = '__holdfast__:gap'
      EVENT_CHANNEL = '__holdfast__:revocations'
      KEEPALIVE_SECONDS = 60
      NETWORK_ERRORS = [Redis::BaseConnectionError, SystemCallError, IOError, SocketError].freeze

      @pools = {}
      @pools_mutex = Mutex.new

      # Middleware with equal settings shares a pool, because Rack::Builder can rebuild an app for every request.
      def self.for(settings)
        key = [settings.redis_options, settings[:protocol].to_i]
        @pools_mutex.synchronize { @pools[key] ||= new(settings) }
      end

      def initialize(settings)
        @options = settings.redis_options
        if Redis::VERSION.to_i >= 5
          @options[:protocol] = settings[:protocol].to_i
        elsif settings[:protocol].to_i == 3
          settings.log("redis-rb #{Redis::VERSION} has no RESP3, so RESP2 is used; upgrade it or remove protocol: 3")
        end
        @idle = []
        @pid = Process.pid
        @mutex = Mutex.new
      end

      # Sends a command, and retries it once if the connection is lost. Raises redis-rb's errors.
      def call(command)
        attempt(checkout, command)
      rescue Redis::TimeoutError
        raise
      rescue *NETWORK_ERRORS
        attempt(Redis.new(@options.dup), command)
      end

      # Yields each revocation event's text until the connection is lost, and nil whenever some may have been missed.
      def subscribe(selector = nil)
        # redis-rb 5 enables TCP keepalive by itself.
        keepalive = Redis::VERSION.to_i < 5 && @options[:host] ? { tcp_keepalive: KEEPALIVE_SECONDS } : {}
        redis = Redis.new(@options.merge(keepalive))
        redis.subscribe(*("#{NAMESPACE_CHANNEL}:#{selector}" if selector), GAP_CHANNEL, EVENT_CHANNEL) do |on|
          on.subscribe { |channel, _| yield nil if channel == EVENT_CHANNEL }
          on.message { |channel, text| yield(channel == EVENT_CHANNEL ? text : nil) }
        end
      ensure
        redis&.close
      end

      # The default would print the password.
      def inspect = "#<#{self.class}>"

      private

      def attempt(redis, command)
        reply = redis.call(*command)
        is_reusable = true
        reply
      rescue Redis::CommandError => e
        # redis-rb 4 keeps a connection whose AUTH or SELECT failed.
        is_reusable = !e.message.match?(/\A(ERR|WRONGPASS|NOAUTH|DENIED)/)
        raise
      ensure
        is_reusable ? checkin(redis) : redis.close
      end

      def checkout
        idle = @mutex.synchronize do
          # Inherited connections are dropped without closing them, which would end the parent's TLS sessions.
          @idle = [] unless @pid == Process.pid
          @pid = Process.pid
          @idle.pop
        end
        idle || Redis.new(@options.dup)
      end

      def checkin(redis)
        redis.close unless @mutex.synchronize { @idle.push(redis) if @idle.size < IDLE_MAX }
      end
    end
  end
end
