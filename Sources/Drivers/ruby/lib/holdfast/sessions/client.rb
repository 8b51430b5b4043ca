# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'securerandom'

module Holdfast
  module Sessions
    # The SESSION.* commands, over a connection or the in-memory backend.
    class Client
      # redis-rb 5 and later append this to an error reply.
      APPENDED_ADDRESS = %r{ \((?:unix|rediss?)://.*\)\z}
      # These replies are part of normal operation, so they are not logged.
      EXPECTED_CODES = %w[NOSESSION BINDMISMATCH CONFLICT IDTAKEN NOKEY SESSIONLIMIT].freeze
      DEVICE_FIELDS = %i[handle created seen ttl ip meta].freeze
      HANDLE_INDEX = 11
      OPENED_FIELD_COUNT = 8
      USER_BYTES_MAX = 256
      LOCK_TTL_MILLISECONDS = 30_000
      # For this long, a request with a replaced id may be concurrent with the one that replaced it.
      SUPERSEDED_MILLISECONDS = 10_000

      # `id` is set if the session was regenerated within a grace period. `token` holds a lock or a turn, and `former`
      # marks data from before a wait, during which the id was replaced.
      Stored = Struct.new(:data, :version, :user, :ttl, :id, :handle, :token, :former)

      attr_reader :settings, :backend

      def initialize(settings, backend = (settings.memory? ? MemoryBackend : Connection).for(settings))
        @settings = settings
        @backend = backend
      end

      # Sends any command. Returns the reply in its RESP2 shape, and raises redis-rb's errors.
      def ask(*command)
        name = command.first.to_s.upcase
        prefix = ['SESSION.IN', settings.selector] if settings.selector && name.match?(/\ASESSION\.(?!IN\z)/)
        reply = @backend.call([*prefix, *command.map(&:to_s)])
        flatten(reply, keeps_names: !name.match?(/\ASESSION\.(?!LOGIN|STATS)/))
      end

      # Like Connection#subscribe, for this client's namespace.
      def subscribe(&) = @backend.subscribe(*settings.selector, &)

      # Returns the session, :superseded, :bound_elsewhere or nil.
      def get(id, **options) = read('SESSION.GET', id, reason: true, **options)

      # Like `get`, after taking the lock. `wait` is in seconds, and may exceed the connection's timeout.
      def lock(id, wait, label: nil, **options)
        deadline = now + wait
        begin
          left = deadline - now
          read('SESSION.LOCK', id, ttl: LOCK_TTL_MILLISECONDS, wait: wait_option(left), nonce:, label:,
                                   later: [((left - patience) * 1000).ceil, 0].max,
                                   open: true, **options, is_logged: left <= patience)
        rescue SessionBusyError
          left > patience ? retry : raise
        end
      end

      # The value of `WAIT` with which the daemon replies before the connection times out.
      def wait_option(seconds = patience) = (seconds.clamp(0, patience) * 1000).round

      # Like `get`, outside the session's own request: it neither extends the session nor checks its binding.
      def look_up(id, **options) = get(id, anyip: true, notouch: true, **options)

      # Why the id has no session, such as "evicted". Returns nil if it has one.
      def cause_of_end(id, ip:)
        ignoring('BINDMISMATCH') { call('SESSION.GET', id, ip:, notouch: true, reason: true) }
        nil
      rescue Error => e
        e.code == 'NOSESSION' ? e.message[/ (\w+)/, 1].to_s : raise
      end

      # The id is fresh, so IDTAKEN means that the reply to the first attempt was lost.
      def create(data, **options)
        ignoring('IDTAKEN') { call('SESSION.CREATE', data, **options) }
      end

      # Creates a session that another store has verified. Returns :created, :taken or :revoked.
      def adopt(data, **options)
        ignoring('NOSESSION') { create(data, **options, ifnotrevoked: true) ? :created : :taken } || :revoked
      end

      # Returns the new version, or false if the session is gone.
      def set(id, data, **options)
        ignoring('NOSESSION') { call('SESSION.SET', id, data, **options, nonce:) } || false
      end

      def touch(id, **options)
        ignoring('NOSESSION', 'BINDMISMATCH') { call('SESSION.TOUCH', id, **options) }
      end

      # Returns :moved, :conflict or :gone.
      def regenerate(former_id, **options)
        ignoring('NOSESSION', 'BINDMISMATCH') do
          ignoring('CONFLICT') { call('SESSION.REGENERATE', former_id, grace: 0, **options) } ? :moved : :conflict
        end || :gone
      end

      def destroy(id) = call('SESSION.DESTROY', id)

      def get_key(key) = ignoring('WRONGTYPE') { call('GET', key) }

      def import(key, **options)
        ignoring('NOKEY', 'IDTAKEN') { call('SESSION.IMPORT', key, **options, ifnotrevoked: true) }
      end

      def list(user)
        rows = []
        cursor = '0'
        loop do
          cursor, page = call('SESSION.LIST', user, cursor:)
          rows.concat(page.map { |row| DEVICE_FIELDS.zip(row).to_h })
          break if cursor == '0'
        end
        rows.map { |row| row.merge(user_agent: Payload.parse(utf8(row[:meta]))&.fetch('userAgent', nil)) }
      end

      def kill(user, handle) = Revocation.new(*call('SESSION.KILL', user, handle).first(2))

      def log_out_all(user, except: nil, nowait: false)
        # The daemon reads * as every user, which a user's name must never trigger.
        raise ArgumentError, 'holdfast-sessions: * is not a valid user name' if user.to_s == '*'

        Revocation.new(*call('SESSION.LOGOUTALL', user, except:, nowait: (true if nowait && !except)).first(2))
      end

      # The name comes from a login form, so it can be anything.
      def count_failure(user, ip: nil)
        name = user.to_s.byteslice(0, USER_BYTES_MAX)
        ['', '*'].include?(name) ? 0 : Hash[*call('SESSION.LOGIN', name, 'FAIL', ip:)].fetch('fail')
      end

      # Never fails: the error is logged, and the next renewal follows before the lock expires.
      def extend_lock(id, token)
        call('SESSION.EXTEND', id, token, LOCK_TTL_MILLISECONDS)
      rescue Error
        nil
      end

      # Never fails: the error is logged, and the lock expires by its TTL.
      def unlock(id, token)
        call('SESSION.UNLOCK', id, token, nowait: true)
      rescue Error
        nil
      end

      private

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

      def nonce = SecureRandom.hex(16)

      def patience = [settings[:timeout].to_f * 0.6, 15].min

      def read(...)
        reply = call(...)
        token, former = reply.last(2) if reply.size == OPENED_FIELD_COUNT
        Stored.new(utf8(reply[0]), reply[1], utf8(reply[2]), *reply.values_at(3, 4, HANDLE_INDEX), token, former == 1)
      rescue Error => e
        return :bound_elsewhere if e.code == 'BINDMISMATCH'
        raise unless e.code == 'NOSESSION'

        # The age is missing if an earlier release changed the id.
        age = e.message[/\((\d+) ms ago\)/, 1].to_i
        :superseded if e.message.start_with?('NOSESSION regenerated') && age < SUPERSEDED_MILLISECONDS
      end

      # Turns `ip: '::1', login: true, user: nil` into `IP ::1 LOGIN`.
      def call(*command, is_logged: true, **options)
        options.each do |name, value|
          command << name.name.upcase unless value.nil?
          command.push(*value) unless value == true
        end
        ask(*command)
      rescue Redis::BaseError, *Connection::NETWORK_ERRORS, *tls_errors => e
        error = translate(e)
        if is_logged && !EXPECTED_CODES.include?(error.code)
          details = "#{error.message}#{explanation(error, options[:label])}"
          settings.log("#{command[0]} failed on #{settings.name}: #{details}")
        end
        raise error, cause: nil
      end

      def explanation(error, label)
        advice = ' Lock the route, or list the key in last_write_wins.' if error.message.include?(' changed the key ')
        ". Route: #{label}.#{advice}" if label
      end

      def tls_errors = defined?(OpenSSL::SSL::SSLError) ? [OpenSSL::SSL::SSLError] : []

      def translate(error)
        case error
        when Redis::TimeoutError
          UnavailableError.new("TIMEOUT Holdfast did not reply within #{settings[:timeout]} s")
        when Redis::CommandError then Error.for(error.message.sub(APPENDED_ADDRESS, ''))
        else
          UnavailableError.new("CONNECTION cannot reach Holdfast (#{error.message}); " \
                               'check the address and that holdfastd is running')
        end
      end

      def ignoring(*codes)
        yield
      rescue Error => e
        raise unless codes.include?(e.code)
      end

      # RESP3 names the fields that RESP2 sends as a list of values.
      def flatten(reply, keeps_names:)
        reply = keeps_names ? reply.flatten : reply.values if reply.is_a?(Hash)
        reply.is_a?(Array) ? reply.map { |element| flatten(element, keeps_names:) } : reply
      end

      # redis-rb labels strings with the locale's encoding.
      def utf8(text) = text&.dup&.force_encoding(Encoding::UTF_8)
    end
  end
end
