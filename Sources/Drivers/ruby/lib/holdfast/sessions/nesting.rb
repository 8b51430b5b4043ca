# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A request whose env has already passed the middleware: a sub-request, or the request of a mounted app. Rack copies
    # the session that it finds in the env into the new one.
    class Nesting
      KEYS = [Visit::KEY, 'rack.session', 'rack.session.options'].freeze

      def initialize(env, settings)
        @env = env
        @outer = env[Visit::KEY]
        @is_foreign = !@outer.nil? && @outer.settings.namespace&.name != settings.namespace&.name
        @is_same_session = sub_request? && same_session?(settings)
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

      # Call this once Rack has prepared the session.
      def note_inherited_data
        return unless sub_request? && !@outer.env.equal?(@env)

        @visit = @env[Visit::KEY]
        @inherited = session.to_hash
        # Nested values are shared with the outer request, and can change in place.
        @checksum = @inherited.hash
        @identity = identity
      end

      # The block saves the session. A sub-request skips it if it has changed nothing, because the outer request may
      # still remove an inherited value. It never stores an inherited login, which would add a device or undo a
      # revocation; the outer request then stores the changes of both.
      def commit
        return yield unless @inherited && @identity == identity
        return if session.to_hash.hash == @checksum

        inherited_login? ? pass_changes_to_outer : yield
      end

      private

      def session = @env['rack.session']

      def outer_session = @outer.env['rack.session']

      def sub_request? = !@outer.nil? && !@is_foreign && !@outer.finished?

      def identity = [session.id.to_s, @visit.users, session.options.values_at(:renew, :drop, :expire_after, :max_age)]

      def same_session?(settings)
        session.equal?(outer_session) && @env['HTTP_COOKIE'] == @outer.env['HTTP_COOKIE'] &&
          settings.cookie_name == @outer.settings.cookie_name
      end

      def inherited_login?
        return false unless @is_same_session && !@outer.finished? && !session.options[:skip]

        outer_session.loaded? && (@outer.users - @visit.stored_users).any?
      end

      def pass_changes_to_outer
        data = session.to_hash
        (@inherited.keys - data.keys).each { |key| outer_session.delete(key) }
        outer_session.update(data.reject { |key, value| @inherited[key].equal?(value) })
      end
    end
  end
end
