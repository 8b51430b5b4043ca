# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'set'
require 'time'

module Holdfast
  module Sessions
    # The stored form of a session: a JSON object.
    module Payload
      # Holds a lifetime that one request has set, so that later requests keep it. Apps do not see this key.
      LIFETIME_KEY = 'holdfast.lifetime'
      # Holds the ids of LinkedLogins. Apps do not see this key either.
      LOGINS_KEY = 'holdfast.logins'
      OWN_KEYS = [LIFETIME_KEY, LOGINS_KEY].freeze
      # HoldfastSession.login keeps its user under this key, which apps may also use themselves.
      USER_KEY = 'user'

      def self.generate(data) = JSON.generate(plain(data))

      # JSON.generate alone would store the `inspect` text of a struct or a set. Rails' serializer uses `as_json`.
      def self.plain(value)
        return value.as_json if defined?(ActiveSupport::JSON) && value.respond_to?(:as_json)

        case value
        when Hash, Struct then value.to_h.transform_values { plain(_1) }
        when Array, Set then value.map { plain(_1) }
        when Time then value.iso8601(3)
        else value.respond_to?(:as_json) ? value.as_json : value
        end
      end
      private_class_method :plain

      # Returns nil unless the text is a JSON object.
      def self.parse(text)
        data = JSON.parse(text) if text&.valid_encoding?
        data if data.is_a?(Hash)
      rescue JSON::ParserError
        nil
      end

      # The keys in which two JSON objects differ.
      def self.changed_keys(mine, base)
        mine, base = [mine, base].map { |text| JSON.parse(text) }
        (mine.keys | base.keys).reject { |key| mine[key].eql?(base[key]) }
      end

      # Applies the difference between `base` and `mine` to `theirs`, key by key. All four are JSON objects.
      def self.merge(mine, base, theirs)
        mine, base, theirs = [mine, base, theirs].map { |text| JSON.parse(text) }
        changed = mine.reject { |key, value| base.key?(key) && base[key] == value }
        JSON.generate(theirs.except(*(base.keys - mine.keys)).merge(changed))
      end
    end
  end
end
