# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The stored form of a session: a JSON object.
    module Payload
      # Holds a lifetime that one request has set, so that later requests keep it. Apps do not see this key.
      LIFETIME_KEY = 'holdfast.lifetime'

      # Returns nil unless the text is a JSON object.
      def self.parse(text)
        data = JSON.parse(text) if text&.valid_encoding?
        data if data.is_a?(Hash)
      rescue JSON::ParserError
        nil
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
