# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'date'
require 'time'

module Holdfast
  module Sessions
    # The options `session_namespace` and `namespace_since`. Other stores call their key prefix `namespace`, and
    # treating such a leftover as a name would log everybody out.
    class Namespace
      NAME = /\A[A-Za-z0-9][A-Za-z0-9._-]{0,63}\z/
      UNNAMED = '-'
      TIME = /\A\d{4}-\d\d-\d\d(T\d\d:\d\d.*)?\z/

      attr_reader :name

      # Returns nil for the unnamed namespace.
      def self.parse(name, since)
        if name.to_s.empty? || name == false
          raise ArgumentError, "holdfast-sessions: set the option session_namespace to a name of the app's own, such " \
                               'as "shop", or to "-" to keep the sessions of one existing app that had no name'
        end
        return new(name.to_s, since) unless since.to_s.empty?

        new(name.to_s, nil) unless name.to_s == UNNAMED
      end

      def initialize(name, since)
        unless NAME.match?(name)
          raise ArgumentError, 'holdfast-sessions: the option session_namespace must be 1 to 64 letters, digits, ' \
                               'dots, underscores or hyphens, starting with a letter or a digit'
        end

        @name = name
        @since = since.nil? ? nil : unix_seconds(since)
      end

      # The argument of SESSION.IN.
      def selector = [name, @since].compact.join('@')

      # Whether the app was or still is in the unnamed namespace.
      def adopts? = !@since.nil?

      # Until the switch, the daemon keeps the app's sessions in the unnamed namespace.
      def started? = Time.now.to_i >= @since.to_i

      private

      # Unlike Time, DateTime reads text without a zone as UTC.
      def unix_seconds(time)
        text = (time.respond_to?(:iso8601) ? time.iso8601 : time).to_s.sub(' ', 'T')
        seconds = TIME.match?(text) ? DateTime.iso8601(text).to_time.to_i : -1
        seconds.negative? ? raise(ArgumentError) : seconds
      rescue ArgumentError
        raise ArgumentError, 'holdfast-sessions: the option namespace_since must be a Time, a Date or ISO 8601 text'
      end
    end
  end
end
