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
        @inherited = snapshot if sub_request? && !@outer.env.equal?(@env)
      end

      # Whether a sub-request has only the outer request's changes. Saving those early would repeat a login, or keep a
      # value that the outer request removes again.
      def only_inherited? = !@inherited.nil? && @inherited == snapshot

      private

      def sub_request? = !@outer.nil? && !@is_foreign && !@outer.finished?

      def snapshot
        session = @env['rack.session']
        [session.to_hash.hash, session.id.to_s, session.options.values_at(:renew, :drop, :expire_after, :max_age)]
      end
    end
  end
end
