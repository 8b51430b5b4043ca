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

      class << self
        def companion?(name) = name.start_with?(PREFIX)

        # Returns the app's data as it is stored.
        def encode(data, settings)
          stored = Payload.convert(data).reject { |name, _| companion?(name) }
          return stored unless settings[:indifferent_keys].nil?

          originals = data.transform_keys { |key| Payload.text(key.to_s) }
          companions = stored.filter_map do |name, value|
            letters = letters_for(originals[name], value)
            [PREFIX + name, checksum(value) + letters] if letters.match?(/[si]/)
          end
          stored.merge(companions.to_h)
        end

        # Returns stored data as the app sees it, without the gem's own keys.
        def decode(stored, settings)
          visible = stored.except(*Payload::OWN_KEYS).reject { |name, _| companion?(name) }
          return visible if settings[:indifferent_keys] == false

          types = settings[:indifferent_keys] ? {} : stored
          visible.to_h { |name, value| [name, restore(value, stored_letters(types, name).to_s.chars)] }
        end

        # Drops the companions whose values have changed without them, as they do under an earlier release.
        def prune(stored)
          stored.reject { |name, _| companion?(name) && !stored_letters(stored, name.delete_prefix(PREFIX)) }
        end

        private

        def checksum(value) = "#{Zlib.crc32(JSON.generate(value)).to_s(16)}:"

        def stored_letters(stored, name)
          companion = stored[PREFIX + name]
          companion.dup.delete_prefix!(checksum(stored[name])) if companion.is_a?(String)
        end

        # Follows the stored form, because `as_json` may have given it another shape than the original.
        def letters_for(original, stored)
          case stored
          when Hash
            keys = original.is_a?(Hash) ? original.keys.to_h { |key| [Payload.text(key.to_s), key] } : {}
            stored.map do |name, value|
              letter_for(keys[name]) + letters_for((original[keys[name]] if keys.key?(name)), value)
            end.join
          when Array
            elements = original.is_a?(Array) || original.is_a?(Set) ? original.to_a : []
            stored.zip(elements).map { |value, element| letters_for(element, value) }.join
          else ''
          end
        end

        def letter_for(key)
          case key
          when Symbol then 's'
          when Integer then 'i'
          else '-'
          end
        end

        def restore(value, letters)
          case value
          when Hash
            value.to_h { |name, element| [key_for(name, letters.shift), restore(element, letters)] }
                 .extend(IndifferentKeys)
          when Array then value.map { |element| restore(element, letters) }
          else value
          end
        end

        def key_for(name, letter)
          case letter
          when 's' then name.to_sym
          when 'i' then name.to_i
          else name
          end
        end
      end
    end
  end
end
