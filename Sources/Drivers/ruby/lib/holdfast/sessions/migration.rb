# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Adopts the sessions of redis-rack and redis-actionpack.
    class Migration
      def initialize(client)
        @client = client
        @settings = client.settings
      end

      # Only the private id is used. It is a hash, so a browser cannot choose which key is unmarshaled.
      def import(id, **attributes)
        key = [@settings.migration[:namespace], Rack::Session::SessionId.new(id).private_id].compact.join(':')
        bytes = @client.get_key(key) or return
        adoption = Adoption.converting(@settings) { decode(id, bytes) } or return
        adoption.store(**attributes) { |data, user| @client.import(key, id:, data:, user:, **attributes) }
      end

      private

      def decode(id, bytes)
        data = Marshal.load(bytes.b) # rubocop:disable Security/MarshalLoad -- The previous store loaded the same key.
        raise TypeError unless data.is_a?(Hash)

        Adoption.new(@client, id, data)
      end
    end
  end
end
