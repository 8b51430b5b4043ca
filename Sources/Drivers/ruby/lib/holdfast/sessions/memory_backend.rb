# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'securerandom'

module Holdfast
  module Sessions
    # The memory:// backend: the session commands that this gem sends, within one process.
    class MemoryBackend
      VALUE_COUNTS = { 'REASON' => 0, 'NOTOUCH' => 0, 'ANYIP' => 0, 'FULL' => 0, 'LOGIN' => 0,
                       'OPEN' => 0, 'UNLOCK' => 0, 'CHECK' => 0, 'DRYRUN' => 0, 'BIND' => 2, 'LIMIT' => 2 }.freeze
      TURN_MILLISECONDS = 1000
      TURN_WAIT_MILLISECONDS = 5000
      TOMBSTONE_MILLISECONDS = 60_000
      QUEUED_EVENTS_MAX = 10_000

      Entry = Struct.new(:data, :version, :handle, :created, :seen, :idle, :deadline, :user, :ip, :meta, :bound_to)

      def initialize
        @sessions = {}
        @tombstones = {}
        @locks = {}
        @failures = {}
        @next_sweep = 0
        @mutex = Mutex.new
        @unlocked = ConditionVariable.new
      end

      SHARED = new
      @all = { nil => SHARED }
      @all_mutex = Mutex.new

      def self.for(settings) = @all_mutex.synchronize { @all[settings.namespace] ||= new }

      def call(command)
        name, first, *rest = command
        @mutex.synchronize do
          sweep
          run(name.upcase, first, rest)
        end
      end

      # Like Connection#subscribe, for the process's one Subscription.
      def subscribe(_selector = nil)
        events = @mutex.synchronize { @events = Queue.new }
        yield nil
        loop { yield events.pop }
      end

      private

      def run(name, first, rest)
        case name
        when 'SESSION.CREATE' then [insert(Entry.new(first, 1, nil, now), parse(rest)), 1]
        when 'SESSION.GET' then get(first, parse(rest))
        when 'SESSION.SET' then set(first, rest.first, parse(rest.drop(1)))
        when 'SESSION.TOUCH' then time_left(apply(find(first), parse(rest)))
        when 'SESSION.REGENERATE' then regenerate(first, parse(rest))
        when 'SESSION.DESTROY' then revoke(@sessions.slice(first).keys, 'destroyed')
        when 'SESSION.LIST' then ['0', sessions_of(first).values.map { |entry| row(entry) }]
        when 'SESSION.KILL' then kill(first, rest.first)
        when 'SESSION.LOGOUTALL' then log_out_all(first, rest[1])
        when 'SESSION.LOGIN' then ['ok', 0, 'fail', count_failure(first)]
        when 'SESSION.LOCK' then get(first, parse(rest))
        when 'SESSION.EXTEND' then extend_lock(first, *rest)
        when 'SESSION.UNLOCK' then unlock(rest.first)
        when 'GET' then nil # There is no previous store to migrate from.
        else refuse("ERR memory:// does not implement #{name}")
        end
      end

      def parse(words)
        options = {}
        until words.empty?
          name = words.shift
          values = words.shift(VALUE_COUNTS.fetch(name, 1))
          options[name.downcase.to_sym] = values.size == 1 ? values.first : values
        end
        options
      end

      def refuse(message) = raise(Redis::CommandError, message)

      def now = Process.clock_gettime(Process::CLOCK_REALTIME, :millisecond)

      def time_left(entry) = [entry.seen + entry.idle, entry.deadline].min - now

      def row(entry) = [entry.handle, entry.created, entry.seen, time_left(entry), entry.ip, entry.meta]

      def sessions_of(user) = @sessions.select { |_, entry| entry.user == user && time_left(entry).positive? }

      def find(id, options = nil)
        entry = @sessions[id]
        refuse("NOSESSION #{cause_of_end(id)}") unless entry && time_left(entry).positive?
        is_elsewhere = options && !options[:anyip] && entry.bound_to && entry.bound_to != options[:ip]
        refuse('BINDMISMATCH the session is bound to another address') if is_elsewhere
        entry
      end

      def cause_of_end(id)
        reason, expiry = @tombstones.fetch(id) { return 'unknown' }
        reason == 'regenerated' ? "#{reason} (#{now - expiry + TOMBSTONE_MILLISECONDS} ms ago)" : reason
      end

      def apply(entry, options)
        entry.seen = now
        entry.created = now if options[:user] && options[:user] != entry.user
        options.slice(:user, :ip, :meta).each { |name, value| entry[name] = value }
        entry.idle = options[:idle].to_i * 1000 if options[:idle]
        entry.deadline = now + (options[:absolute].to_i * 1000) if options[:absolute]
        entry.bound_to = (options[:bind].first if options[:bind].last == 'ENFORCE') if options[:bind]
        entry
      end

      def insert(entry, options, replaced = nil)
        id = options[:id] || SecureRandom.hex(32)
        refuse('IDTAKEN the id is or was in use') if @sessions.key?(id) || @tombstones.key?(id)
        if options[:limit]
          others = sessions_of(options[:user]).keys - [replaced]
          excess = others - others.last(options[:limit].first.to_i - 1)
          refuse('SESSIONLIMIT the user has too many sessions') if excess.any? && options[:limit].last == 'REJECT'
          revoke(excess, 'evicted')
        end
        entry.handle = SecureRandom.hex(12)
        @sessions[id] = apply(entry, options)
        id
      end

      def get(id, options)
        await_release(id, options[:wait]) if options[:open]
        free?([:turn, id], TURN_WAIT_MILLISECONDS) if options[:turn]
        entry = find(id, options)
        apply(entry, options) unless options[:notouch]
        if options[:open] || options[:turn]
          token = options[:open] ? lock(id, options[:ttl].to_i) : lock([:turn, id], TURN_MILLISECONDS)
          return [entry.data, entry.version, entry.user, time_left(entry), nil, 0, token, 0]
        end
        [entry.data, entry.version, entry.user, time_left(entry), nil,
         entry.created, entry.seen, entry.deadline, nil, entry.ip, entry.meta, entry.handle]
      end

      def conflict?(entry, options)
        return false if options[:version].nil? || options[:version].to_i == entry.version

        options.key?(:merge) or refuse("CONFLICT #{entry.version} is the current version")
      end

      def set(id, data, options)
        is_checked = options[:check] && options.fetch(:token, '') != @locks.dig(id, 0)
        await_release(id, options[:wait]) if is_checked
        if is_checked && @tombstones.dig(id, 0) == 'regenerated'
          refuse('LOCKBUSY another request has given the session a new ID; nothing was written')
        end
        entry = find(id)
        refuse_overlap(data, entry.data, options) if is_checked
        return entry.version if options[:dryrun]

        entry.data = conflict?(entry, options) ? Payload.merge(data, options[:merge], entry.data) : data
        unlock(options[:token]) if options[:unlock]
        apply(entry, {}).version += 1
      end

      # Two requests may agree on a string, a boolean or a removal.
      def refuse_overlap(mine, theirs, options)
        keys = [mine, theirs].map { Payload.changed_keys(_1, options[:merge]) }.reduce(:&)
        key = (keys - JSON.parse(options[:lastwins])).find do |name|
          own, other = [mine, theirs].map { Payload.read(_1)[name] }
          own != other || [Numeric, Enumerable].any? { own.is_a?(_1) }
        end
        refuse("LOCKBUSY another request has also changed the key #{key.to_json}; nothing was written") if key
      end

      def regenerate(id, options)
        entry = find(id, options).dup
        conflict?(entry, options)
        if options[:data]
          entry.data = options[:data]
          entry.version += 1
        end
        successor = insert(entry, options, id)
        revoke([id], 'regenerated')
        @locks[successor] = @locks.delete(id) if @locks.key?(id)
        @unlocked.broadcast
        [successor]
      end

      def kill(user, handle) = revoke(sessions_of(user).select { |_, entry| entry.handle == handle }.keys, 'killed')

      def log_out_all(user, kept_id)
        result = revoke(sessions_of(user).keys - [kept_id], 'logout')
        publish(type: 'user', user:, except: @sessions[kept_id]&.handle)
        result
      end

      # A full queue ends with a gap.
      def publish(event)
        return if @events.nil? || @events.size > QUEUED_EVENTS_MAX

        @events << (JSON.generate(event) if @events.size < QUEUED_EVENTS_MAX)
      end

      def revoke(ids, reason)
        ids.each do |id|
          publish(type: 'session', handle: @sessions.delete(id).handle, reason:)
          @tombstones[id] = [reason, now + TOMBSTONE_MILLISECONDS]
        end
        [ids.size, 'confirmed']
      end

      # Waits until nobody holds the lock or turn of this name, and returns whether that was in time.
      def free?(name, milliseconds)
        deadline = now + milliseconds
        while (expiry = @locks.dig(name, 1)) && expiry > now
          return false if now >= deadline

          @unlocked.wait(@mutex, [[expiry, deadline].min - now, 1].max / 1000.0)
        end
        true
      end

      def await_release(id, wait) = free?(id, wait.to_i) || refuse('LOCKBUSY the lock is held by another request')

      def lock(name, milliseconds) = (@locks[name] = [SecureRandom.hex(12), now + milliseconds]).first

      def extend_lock(id, token, milliseconds)
        return 0 unless @locks.dig(id, 0) == token

        @locks[id] = [token, now + milliseconds.to_i]
        1
      end

      def unlock(token)
        return 0 unless @locks.reject! { |_, (held, _)| held == token }

        @unlocked.broadcast
        1
      end

      def count_failure(user)
        day = now / 86_400_000
        @failures = { day => Hash.new(0) } unless @failures.key?(day)
        @failures[day][user] += 1
      end

      def sweep
        return if now < @next_sweep

        @next_sweep = now + TOMBSTONE_MILLISECONDS
        @sessions.keep_if { |_, entry| time_left(entry).positive? }
        [@tombstones, @locks].each { |table| table.keep_if { |_, (_, expiry)| expiry > now } }
      end
    end
  end
end
