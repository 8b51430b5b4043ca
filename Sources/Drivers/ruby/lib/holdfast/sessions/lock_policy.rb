# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Whether a request takes the lock or a turn, and how its save is checked: by the middleware's options, unless the
    # request's `session_options` have their own.
    class LockPolicy
      def self.wait?(value) = value.respond_to?(:to_f) && !value.is_a?(String) && value.to_f.between?(0, 3600)

      # `options` are the request's.
      def initialize(client, request, options)
        @client = client
        @settings = client.settings
        @request = request
        @choice = choice_in(options)
        lock, wait = @choice
        unless [nil, true, false].include?(lock) && (wait.nil? || LockPolicy.wait?(wait))
          raise ArgumentError, 'holdfast-sessions: in session_options, lock must be true or false, ' \
                               'and lock_wait a number of seconds from 0 to 3600'
        end
        # Nil takes a turn.
        @locks = lock.nil? ? listed? || @settings.lock : lock
        @checks = @locks || @settings.lock != false
        @wait = (wait || @settings[:lock_wait]).to_f
        @route = pattern || "#{request.request_method} #{request.path}"
        @own_keys = []
      end

      def locks? = @locks == true

      # Reads the session like Client#get, after the wait for the lock or the turn.
      def open(id, **read)
        return @client.lock(id, @wait, label:, **read) if locks?

        @client.get(id, **read, **(@locks.nil? ? { turn: @route, wait: @client.wait_option } : {}))
      end

      # The options with which a save fails rather than overwrite another change. Empty if the last write wins.
      def check(unchecked_keys)
        return {} unless @checks

        keys = JSON.generate([*Payload::OWN_KEYS, 'flash', *@settings[:last_write_wins], *@own_keys, *unchecked_keys])
        { check: true, lastwins: keys, wait: @client.wait_option(@wait), route: @route, label: }
      end

      # A request does not conflict with the saves of its own sub-requests.
      def exempt(keys) = (@own_keys |= keys)

      # For a request that acts under the turn of another one, or has already responded.
      def take_nothing = (@locks = false)

      # For a request that acts under the lock of another one.
      def share_lock = (@locks = @checks = false)

      def warn_if_changed(options)
        return if choice_in(options) == @choice

        @settings.warn_once('ignoring lock and lock_wait in session_options; set them before the session is first used')
      end

      private

      def choice_in(options) = %i[lock lock_wait].map { |name| options&.[](name) }

      # Another spelling of the path must not avoid the lock.
      def listed?
        @settings[:lock_paths].any? do |path|
          ::Rack::Utils.unescape_path(@request.path).b.squeeze('/').start_with?(path.b)
        end
      end

      # The route for logs and operators. A path could hold a secret.
      def label = pattern || @request.request_method

      # Rails and Sinatra know the route once they have dispatched the request.
      def pattern
        action = @request.get_header('action_dispatch.request.path_parameters')&.values_at(:controller, :action)
        action&.all? ? "#{@request.request_method} /#{action.join('/')}" : @request.get_header('sinatra.route')
      end
    end
  end
end
