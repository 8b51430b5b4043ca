# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A revocation. `type` is "session", "user", "all", or "missed" if events may have been lost.
    Event = Struct.new(:type, :handle, :reason, :user, :except) do
      # Anything but a known event counts as missed.
      def self.parse(text)
        fields = Payload.parse(text&.dup&.force_encoding(Encoding::UTF_8)) || {}
        case fields.values_at('type', 'handle', 'user')
        in ['session', String, _] | ['user', _, String] | ['all', _, _]
          new(*fields.values_at(*members.map(&:to_s))).freeze
        else new('missed').freeze
        end
      end
    end
  end
end
