# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The result of a revocation: how many sessions it ended, and whether it is "confirmed" or still "pending".
    class Revocation
      attr_reader :count, :state

      def self.sum(revocations)
        new(revocations.sum(&:count), revocations.all?(&:confirmed?) ? 'confirmed' : 'pending')
      end

      def initialize(count, state)
        @count = count
        @state = state
      end

      # Whether the revocation survives a failover.
      def confirmed? = state == 'confirmed'

      def to_h = { count:, state: }
    end
  end
end
