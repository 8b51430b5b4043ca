# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Lets either spelling of a key find it in a session's nested hash. Apps from a Marshal store read `cart[:items]`,
    # and apps from a JSON store `cart['items']`. New keys stay as given, which `deep_symbolize_keys` relies on.
    #
    # This is a module because YAML, and so Active Record, refuses a subclass of Hash.
    module IndifferentKeys
      %i[[] []= store fetch dig delete assoc key? has_key? include? member?].each do |name|
        define_method(name) { |key, *rest, &block| super(IndifferentKeys.find(self, key), *rest, &block) }
      end

      %i[values_at fetch_values].each do |name|
        define_method(name) { |*keys, &block| super(*keys.map { IndifferentKeys.find(self, _1) }, &block) }
      end

      %i[merge merge! update].each do |name|
        define_method(name) do |*others, &block|
          renamed = others.map { |other| other.to_hash.transform_keys { IndifferentKeys.find(self, _1) } }
          super(*renamed, &block).extend(IndifferentKeys)
        end
      end

      %i[slice except].each do |name|
        define_method(name) { |*keys| super(*keys.map { IndifferentKeys.find(self, _1) }).extend(IndifferentKeys) }
      end

      def dup = super.extend(IndifferentKeys)

      # Returns the spelling that the hash has, or else the given one.
      def self.find(hash, key)
        exists = Hash.instance_method(:key?).bind(hash)
        exists.call(key) ? key : other_spellings(key).find(&exists) || key
      end

      def self.other_spellings(key)
        case key
        when Symbol, Integer then [key.to_s]
        when String then key.valid_encoding? ? [key.to_sym, *(key.to_i if key.b.match?(/\A(0|-?[1-9]\d*)\z/))] : []
        else []
        end
      end
      private_class_method :other_spellings
    end

    # Earlier releases gave apps this class, so their caches and YAML columns can still name it.
    class IndifferentHash < Hash
      include IndifferentKeys
    end
  end
end
