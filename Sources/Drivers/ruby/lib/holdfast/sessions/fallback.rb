# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'digest'

module Holdfast
  module Sessions
    # Adopts the sessions that the hook in the option `fallback` finds in another store.
    class Fallback
      # For this long, a claimed cookie whose adoption was interrupted can be presented again.
      CLAIM_SECONDS = 3600

      def initialize(client, hook)
        @client = client
        @hook = hook
      end

      # Returns the id under which the cookie's session may exist now, or nil.
      def adopt(cookie, request, **attributes)
        # A concurrent request may have adopted the session and deleted the old record.
        found = @hook.call(cookie, request) or return cookie
        id = found[:id] || cookie
        adoption = prepare(id, found.fetch(:data), found[:user])
        return id unless adoption && Array(found[:logins]).all? { |login| claim(login, id) }

        result = adoption.store(**attributes) { |text, user| @client.adopt(text, id:, user:, **attributes) } or return
        @hook.delete(cookie, request) if @hook.respond_to?(:delete)
        id unless result == :revoked
      end

      private

      def prepare(id, data, user)
        # An empty id is the old record's fault and not the hook's, so the daemon refuses it like other invalid ones.
        name = user == '' ? user : UserNames.of(user, @client.settings).first if user
        Adoption.converting(@client.settings) { Adoption.new(@client, id, data, name) }
      end

      # Returns whether this id is the first to be adopted for the login. The daemon accepts the claim's own id only
      # once in 30 days, and the claim's data lets concurrent requests with the same cookie recognize it.
      def claim(login, id)
        claim_id, claimant = [['claim', login], ['claimant', id]].map { Digest::SHA256.hexdigest(JSON.generate(_1)) }
        result = @client.adopt(claimant, id: claim_id, idle: CLAIM_SECONDS, absolute: CLAIM_SECONDS)
        return true if result == :created

        stored = @client.get(claim_id, notouch: true)
        stored.is_a?(Client::Stored) && stored.data == claimant
      end
    end
  end
end
