# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'set'
require 'time'

module Holdfast
  module Sessions
    # Converts an app's value to what a later request would parse. JSON.generate alone would store the `inspect` text
    # of a struct or a set. From version 3 on, it also refuses a key that occurs both as a symbol and as a string.
    module JSONForm
      class << self
        # Appends an entry for each key of the result to `letters`, depth first: the letter of KeyTypes, or nil.
        def of(value, letters = [])
          case value
          when String
            value.encoding == Encoding::UTF_8 && value.instance_of?(String) ? value : other(value, letters)
          when Integer, true, false, nil then value
          # Each of the session's own hashes has a singleton class, which makes calling its methods slow.
          when IndifferentKeys then object({ **value }, letters)
          when Hash then custom?(value, Hash) ? other(value, letters) : object(value, letters)
          when Array then custom?(value, Array) ? other(value, letters) : value.map { |element| of(element, letters) }
          else other(value, letters)
          end
        end

        # Returns the string in UTF-8. Rack's headers and decoded Base64 are labeled as binary even if they are text.
        def text(string)
          case string.encoding
          when Encoding::UTF_8 then string
          when Encoding::BINARY, Encoding::US_ASCII then String.new(string, encoding: Encoding::UTF_8)
          else string.encode(Encoding::UTF_8)
          end
        end

        private

        # Rails' serializer uses `as_json`.
        def active_support? = defined?(ActiveSupport::JSON)

        # Asks the class, because a value may have an attribute named `method`.
        def custom?(value, type)
          !value.instance_of?(type) && active_support? && value.class.instance_method(:as_json).owner != type
        end

        def object(hash, letters)
          start = letters.size
          result = {}
          hash.each_pair do |key, element|
            if key.instance_of?(String) && key.encoding == Encoding::UTF_8
              letters << nil
            else
              letters << KeyTypes.letter_for(key)
              key = key.is_a?(Symbol) && key.name.ascii_only? ? key.name : text(key.to_s)
            end
            result[key] = of(element, letters)
          end
          return result if result.size == hash.size

          # The later of two spellings wins.
          letters.slice!(start..)
          object(hash.to_h { |key, element| [text(key.to_s), [key, element]] }.values.to_h, letters)
        end

        def other(value, letters)
          return text(value) if value.is_a?(String) && !custom?(value, String)
          return text(value.name) if value.is_a?(Symbol)
          return value if value.is_a?(Float) && value.finite?
          return of(value.to_a, letters) if value.instance_of?(Set)

          # An object's fields come back as strings, so the first pass drops their types.
          of(of(substitute(value)), letters)
        end

        def substitute(value)
          converted = active_support? ? value.as_json : builtin(value)
          return without_subclass(converted) unless converted.equal?(value)

          json = JSON.generate([value])
          # Only the object's address would be stored.
          json.start_with?('["#<') ? raise(JSON::GeneratorError, 'no JSON form') : Payload.read(json).first
        end

        # `as_json` may return another instance of its own class, which must not be converted again.
        def without_subclass(value)
          type = [Hash, Array, String].find { value.is_a?(_1) }
          type ? type.new.replace(value) : value
        end

        def builtin(value)
          case value
          when Struct then value.each_pair.to_h
          when Set then value.to_a
          when Time then value.iso8601(3)
          else value.respond_to?(:as_json) ? value.as_json : value
          end
        end
      end
    end
  end
end
