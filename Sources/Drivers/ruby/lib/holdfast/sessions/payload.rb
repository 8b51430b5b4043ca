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
      UNSTORABLE = 'holdfast-sessions: JSON cannot hold the value of the session key %p; encode binary data with ' \
                   'Base64, and use only hashes, arrays, text and finite numbers, nested at most 100 levels deep'

      # Raises JSON::GeneratorError for a value that JSON cannot hold, without quoting the value.
      def self.generate(data)
        try_generate(data) or raise JSON::GeneratorError, format(UNSTORABLE, unstorable_key(data).to_s)
      end

      # Returns the data as a later request would parse it.
      def self.convert(data) = read(generate(data))

      # Returns the string in UTF-8. Rack's headers and decoded Base64 are labeled as binary even if they are text.
      def self.text(string)
        is_unlabeled = [Encoding::BINARY, Encoding::US_ASCII].include?(string.encoding)
        is_unlabeled ? String.new(string, encoding: Encoding::UTF_8) : string.encode(Encoding::UTF_8)
      end

      # Rails' serializer uses `as_json`.
      def self.try_generate(data)
        JSON.generate(plain(defined?(ActiveSupport::JSON) ? data.as_json : data))
      rescue JSON::JSONError, EncodingError, SystemStackError
        nil
      end

      def self.unstorable_key(data) = data.keys.find { |key| !try_generate({ key => data[key] }) }

      # JSON.generate alone would store the `inspect` text of a struct or a set. From version 3 on, it also refuses a
      # key that occurs both as a symbol and as a string.
      def self.plain(value)
        case value
        when String then text(value)
        when Integer, Symbol, true, false, nil then value
        when Hash, Struct then value.each_pair.to_h { |key, element| [text(key.to_s), plain(element)] }
        when Array, Set then value.map { plain(_1) }
        when Time then value.iso8601(3)
        else plain_object(value)
        end
      end

      def self.plain_object(value)
        converted = value.respond_to?(:as_json) ? value.as_json : value
        return plain(converted) unless converted.equal?(value)

        # Only the object's address would be stored.
        JSON.generate(value).start_with?('"#<') ? raise(JSON::GeneratorError, 'no JSON form') : value
      end
      private_class_method :try_generate, :unstorable_key, :plain, :plain_object

      # Earlier releases stored duplicate keys, which json 3 refuses by default.
      def self.read(text) = JSON.parse(text, allow_duplicate_key: true)

      # Returns nil unless the text is a JSON object.
      def self.parse(text)
        data = read(text) if text&.valid_encoding?
        data if data.is_a?(Hash)
      rescue JSON::ParserError
        nil
      end

      # The keys in which two JSON objects differ.
      def self.changed_keys(mine, base)
        mine, base = [mine, base].map { |text| read(text) }
        (mine.keys | base.keys).reject { |key| mine[key].eql?(base[key]) }
      end

      # Applies the difference between `base` and `mine` to `theirs`, key by key. All four are JSON objects.
      def self.merge(mine, base, theirs)
        mine, base, theirs = [mine, base, theirs].map { |text| read(text) }
        changed = mine.reject { |key, value| base.key?(key) && base[key] == value }
        JSON.generate(theirs.except(*(base.keys - mine.keys)).merge(changed))
      end
    end
  end
end
