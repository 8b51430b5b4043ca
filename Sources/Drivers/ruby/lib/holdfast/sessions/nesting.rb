# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A request whose env has already passed the middleware: a sub-request, or the request of a mounted app. Rack copies
    # the session that it finds in the env into the new one.
    class Nesting
      KEYS = [Visit::KEY, 'rack.session', 'rack.session.options'].freeze
      OPTIONS = %i[renew expire_after max_age].freeze

      def initialize(env, settings)
        @env = env
        @outer = env[Visit::KEY]
        @is_foreign = !@outer.nil? && @outer.settings.namespace != settings.namespace
        @inherits = !@outer.nil? && !@is_foreign && !session.nil?
        @is_same_session = @inherits && same_session?(settings)
      end

      # Hides the session of another namespace while the block runs.
      def isolate
        # Rack reads the outer session anyway. Reading it first gives the lock to the request that lasts longer.
        @env['rack.session']&.to_hash if sub_request?
        hidden = KEYS.to_h { |key| [key, @env.delete(key)] } if @is_foreign
        yield
      ensure
        @env.update(hidden) if hidden && !@outer.finished?
      end

      # With the same env, the sub-request's visit replaces the outer one, so it has to store that request's logins.
      def pending_logins
        @is_same_session && sub_request? && @outer.env.equal?(@env) ? @outer.pending_logins : [nil, nil, []]
      end

      # An inherited login that is missing from the record would look like a new one, and create a session. With the
      # outer request's record, a save goes to the session that had the login, and fails if that was revoked.
      def record_to_use(record, cookie_id)
        return record unless @is_same_session && @outer.read?(cookie_id) && (@outer.record.users - record.users).any?

        record.unlock
        @has_outer_record = true
        @outer.record.dup
      end

      # The visits whose data this request has inherited, starting with the nearest.
      def sources = @inherits ? [@outer, *@outer.nesting.sources] : []

      def inherited_users = sources.flat_map { |source| [*source.pending_logins.first, *source.record&.users] }

      # Call this once Rack has prepared the session.
      def note_inherited_data
        @visit = @env[Visit::KEY]
        return unless sub_request? && !@outer.env.equal?(@env)

        @inherited = session.to_hash
        # Nested values are shared with the outer request, and can change in place.
        @checksum = @inherited.hash
        @identity = identity
        @options = options
      end

      # The block saves the session. A sub-request skips it if it has changed nothing, because the outer request may
      # still remove an inherited value. It never stores an inherited login, which would add a device or undo a
      # revocation; the outer request then stores the changes of both.
      def commit
        return yield unless @inherited && @identity == identity
        return if session.to_hash.hash == @checksum && options == @options

        inherited_login? ? pass_changes_to_outer : yield
      end

      private

      def session = @env['rack.session']

      def outer_session = @outer.env['rack.session']

      def sub_request? = !@outer.nil? && !@is_foreign && !@outer.finished?

      def identity = [session.id.to_s, @visit.users, @visit.pending_logins, session.options[:drop]]

      def options = OPTIONS.to_h { |name| [name, session.options[name]] }

      def same_session?(settings)
        session.equal?(outer_session) && @env['HTTP_COOKIE'] == @outer.env['HTTP_COOKIE'] &&
          settings.cookie_name == @outer.settings.cookie_name && settings.name == @outer.settings.name
      end

      def inherited_login?
        return false unless @is_same_session && !@outer.finished? && !session.options[:skip]

        outer_session.loaded? && (@has_outer_record || (@outer.users - @visit.stored_users).any?)
      end

      def pass_changes_to_outer
        data = session.to_hash
        (@inherited.keys - data.keys).each { |key| outer_session.delete(key) }
        outer_session.update(data.reject { |key, value| @inherited[key].equal?(value) })
        options.each { |name, value| outer_session.options[name] = value unless value == @options[name] }
      end
    end
  end
end
