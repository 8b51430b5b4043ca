# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The request that the middleware is serving, for code that is called without it.
    module CurrentRequest
      KEY = :holdfast_sessions_visits

      def self.env = visits.last&.env

      # The visits of the request and its running sub-requests, from the outermost one.
      def self.visits = Thread.current[KEY] || []

      def self.during(visit)
        outer = visits
        Thread.current[KEY] = [*outer, visit]
        yield
      ensure
        Thread.current[KEY] = outer
      end
    end
  end
end
