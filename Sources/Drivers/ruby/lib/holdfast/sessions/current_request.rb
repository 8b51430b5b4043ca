# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The request that the middleware is serving, for code that is called without it.
    module CurrentRequest
      KEY = :holdfast_sessions_env

      def self.env = Thread.current[KEY]

      def self.during(env)
        outer = self.env
        Thread.current[KEY] = env
        yield
      ensure
        Thread.current[KEY] = outer
      end
    end
  end
end
