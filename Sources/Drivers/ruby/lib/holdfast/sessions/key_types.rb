# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'zlib'

module Holdfast
  module Sessions
    # Remembers which nested keys were symbols or integers, because JSON turns them into strings.
    #
    # A value with such keys gets a companion member: `"holdfast.keys.cart": "CHECKSUM:si-"` has one letter for each key
    # in `cart`, depth first. The value itself stays plain JSON, which earlier releases and the daemon's check can read.
    # The checksum makes both members change together, so that a merge takes them from the same request.
    module KeyTypes
      PREFIX = 'holdfast.keys.'
      SYMBOL = 's'.ord
      INTEGER = 'i'.ord
      STRING = '-'.ord

      class << self
        def companion?(name) = name.start_with?(PREFIX)

        def companions_in(stored) = stored.keys.select { |name| name.start_with?(PREFIX) }

        # Returns the companion member for a stored value. `letters` are those that JSONForm has collected.
        def companion(name, value, letters)
          { PREFIX + name => checksum(value) + letters.map { _1 || STRING }.pack('U*') }
        end

        def letter_for(key)
          case key
          when Symbol then SYMBOL
          when Integer then INTEGER
          end
        end

        # Returns a copy of stored data as the app sees it, without the gem's own keys.
        def decode(stored, settings)
          choice = settings[:indifferent_keys]
          companions = companions_in(stored)
          stored.except(*Payload::OWN_KEYS, *companions).to_h do |name, value|
            letters = stored_letters(stored, name) if choice.nil? && companions.any?
            [name, letters ? restore(value, letters.bytes) : copy(value, choice != false)]
          end
        end

        # Drops the companions whose values have changed without them, as they do under an earlier release.
        def prune(stored)
          stored.except(*companions_in(stored).reject { |name| stored_letters(stored, name.delete_prefix(PREFIX)) })
        end

        def copy(value, is_indifferent)
          case value
          when String then value.dup
          when Hash
            hash = value.transform_values { |element| copy(element, is_indifferent) }
            is_indifferent ? hash.extend(IndifferentKeys) : hash
          when Array then value.map { |element| copy(element, is_indifferent) }
          else value
          end
        end

        private

        def checksum(value) = "#{Zlib.crc32(JSON.generate(value)).to_s(16)}:"

        def stored_letters(stored, name)
          companion = stored[PREFIX + name]
          companion.dup.delete_prefix!(checksum(stored[name])) if companion.is_a?(String)
        end

        def restore(value, letters)
          case value
          when String then value.dup
          when Hash
            hash = {}
            value.each_pair { |name, element| hash[key_for(name, letters.shift)] = restore(element, letters) }
            hash.extend(IndifferentKeys)
          when Array then value.map { |element| restore(element, letters) }
          else value
          end
        end

        def key_for(name, letter)
          case letter
          when SYMBOL then name.to_sym
          when INTEGER then name.to_i
          else name
          end
        end
      end
    end
  end
end
