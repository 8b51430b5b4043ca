# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Whether a request locks its session, and how long it waits: the middleware's options, unless the request's
    # `session_options` have their own.
    class LockPolicy
      def self.wait?(value) = value.respond_to?(:to_f) && !value.is_a?(String) && value.to_f.between?(0, 3600)

      def initialize(settings, options)
        @settings = settings
        @choice = choice_in(options)
        lock, @wait = @choice
        unless [nil, true, false].include?(lock) && (@wait.nil? || LockPolicy.wait?(@wait))
          raise ArgumentError, 'holdfast-sessions: in session_options, lock must be true or false, ' \
                               'and lock_wait a number of seconds from 0 to 3600'
        end

        @locks = lock.nil? ? settings.lock? : lock == true
        @forbids_overwrites = @locks || settings.lock?
      end

      def locks? = @locks

      # In seconds.
      def wait = (@wait || @settings[:lock_wait] || (@settings[:timeout].to_f * 0.9)).to_f

      # Whether a save without the lock fails rather than overwrite another change.
      def forbids_overwrites? = @forbids_overwrites

      # For a request that acts under the lock of another one, or has already responded.
      def without_lock
        @locks = @forbids_overwrites = false
        self
      end

      def warn_if_changed(options)
        return if choice_in(options) == @choice

        @settings.warn_once('ignoring lock and lock_wait in session_options; set them before the session is first used')
      end

      private

      def choice_in(options) = %i[lock lock_wait].map { |name| options&.[](name) }
    end
  end
end
