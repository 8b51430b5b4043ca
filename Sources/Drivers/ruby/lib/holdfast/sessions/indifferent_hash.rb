# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A nested hash of a session, for the option `indifferent_keys`. JSON has turned its keys into strings, so a symbol
    # or an integer finds the string that it became. New keys stay as given, which `deep_symbolize_keys` relies on.
    class IndifferentHash < Hash
      LOST_KEYS = 'a nested symbol or integer key of a session comes back as a string; set indifferent_keys: true ' \
                  'to read it either way, or false to silence this warning'

      # Returns stored data as the app sees it, without the gem's own keys.
      def self.for_app(data, settings)
        visible = data.except(*Payload::OWN_KEYS)
        settings[:indifferent_keys] ? visible.transform_values { |value| wrap(value) } : visible
      end

      def self.warn_about_keys(data, settings)
        settings.warn_once(LOST_KEYS) if settings[:indifferent_keys].nil? && loses_keys?(data.values)
      end

      def self.wrap(value)
        case value
        when Hash then new.replace(value.transform_values { |element| wrap(element) })
        when Array then value.map { |element| wrap(element) }
        else value
        end
      end

      def self.loses_keys?(value)
        case value
        when Hash then !value.keys.all?(String) || loses_keys?(value.values)
        when Array then value.any? { |element| loses_keys?(element) }
        else false
        end
      end
      private_class_method :wrap, :loses_keys?

      alias exact_key? key?
      private :exact_key?

      %i[[] []= store fetch dig delete assoc key? has_key? include? member?].each do |name|
        define_method(name) { |key, *rest, &block| super(stored_key(key), *rest, &block) }
      end

      %i[values_at fetch_values].each do |name|
        define_method(name) { |*keys, &block| super(*keys.map { |key| stored_key(key) }, &block) }
      end

      %i[merge merge! update].each do |name|
        define_method(name) do |*others, &block|
          super(*others.map { |other| other.to_hash.transform_keys { |key| stored_key(key) } }, &block)
        end
      end

      %i[slice except].each do |name|
        define_method(name) { |*keys| self.class.new.replace(super(*keys.map { |key| stored_key(key) })) }
      end

      private

      def stored_key(key)
        is_converted = (key.is_a?(Symbol) || key.is_a?(Integer)) && !exact_key?(key) && exact_key?(key.to_s)
        is_converted ? key.to_s : key
      end
    end
  end
end
