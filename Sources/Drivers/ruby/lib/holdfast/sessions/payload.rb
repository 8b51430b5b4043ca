# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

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
