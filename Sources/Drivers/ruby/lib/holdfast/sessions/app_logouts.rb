# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'digest'

module Holdfast
  module Sessions
    # An automatic revocation that spares other apps cannot leave the user's logout marker. It logs out a marker user
    # instead, whose name depends on the app's label, and adoptions check that marker.
    class AppLogouts
      def initialize(client)
        @client = client
      end

      def record(user) = Revocation.new(0, @client.log_out_all(marker_user(user)).state)

      # Yields the user under whom to adopt the id. With a revoked marker user, the daemon refuses as after any logout.
      def guard(id, user)
        namespace = @client.settings.namespace
        return yield user if user.nil? || (namespace && !namespace.adopts?)

        marker = marker_user(user)
        return yield marker if revoked?(marker)

        begin
          yield user
        ensure
          # A concurrent revocation may have listed the user's sessions before this one existed. The session can also
          # exist after an error.
          @client.destroy(id) if revoked?(marker)
        end
      end

      private

      def marker_user(user) = "holdfast-logout:#{Digest::SHA256.hexdigest("#{@client.settings.label} #{user}")[0, 32]}"

      # Only an adoption reveals a logout marker. The daemon stores this fixed id once in 30 days.
      def revoked?(marker)
        @client.adopt('probe', id: marker, user: marker, idle: 1, absolute: 1) == :revoked
      end
    end
  end
end
