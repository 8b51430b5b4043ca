# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Adopts the sessions that the hook in the option `fallback` finds in another store.
    class Fallback
      def initialize(client, hook)
        @client = client
        @hook = hook
      end

      # Returns the id under which the cookie's session may exist now, or nil.
      def adopt(cookie, request, **attributes)
        # A concurrent request may have adopted the session and deleted the old record.
        found = @hook.call(cookie, request) or return cookie
        id = found[:id] || cookie
        user = UserNames.of(found[:user], @client.settings).first if found[:user]
        adoption = Adoption.new(@client, id, found.fetch(:data), user)
        result = adoption.store(**attributes) { |text, owner| create(text, id:, user: owner, **attributes) } or return
        @hook.delete(cookie, request) if @hook.respond_to?(:delete)
        id unless result == :revoked
      end

      private

      # Returns nil if the data is too large, which the client has logged.
      def create(text, **options)
        @client.adopt(text, **options)
      rescue UnknownOptionError
        message = 'ERR this holdfastd is too old for the option fallback; upgrade it'
        @client.settings.log(message)
        raise Error, message
      rescue Error => e
        raise unless e.code == 'TOOBIG'
      end
    end
  end
end
