# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # An app's session data in its stored form. Converting it visits every value, so a save does that only once.
    class Contents
      UNSTORABLE = 'holdfast-sessions: JSON cannot hold the value of the session key %p; encode binary data with ' \
                   'Base64, and use only hashes, arrays, text and finite numbers, nested at most 100 levels deep'
      CONVERSION_ERRORS = [JSON::JSONError, EncodingError, SystemStackError].freeze

      # `data` has string keys and JSON's types, but shares its strings with the app.
      attr_reader :data

      # Raises JSON::GeneratorError for a value that JSON cannot hold, without quoting the value.
      def initialize(session_data, settings)
        @keeps_types = settings[:indifferent_keys].nil?
        @text = try_convert(session_data) || raise(JSON::GeneratorError, format(UNSTORABLE, culprit(session_data)))
      end

      # All members to store. `own` are the gem's.
      def members(own = {}) = data.merge(own, @companions)

      def text(own = {}) = own.empty? ? @text : JSON.generate(members(own))

      def companion_names = @companions.keys

      private

      def culprit(session_data) = session_data.keys.find { |key| !try_convert(session_data.slice(key)) }.to_s

      def try_convert(session_data)
        @data = {}
        @companions = {}
        letters = []
        session_data.each do |key, value|
          name = JSONForm.text(key.to_s)
          next if KeyTypes.companion?(name)

          @data[name] = JSONForm.of(value, letters.clear)
          @companions.update(KeyTypes.companion(name, @data[name], letters)) if @keeps_types && letters.any?
        end
        JSON.generate(members)
      rescue *CONVERSION_ERRORS
        nil
      end
    end
  end
end
