# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'set'

module Holdfast
  module Sessions
    # The process's timer that renews the held locks, so that a short request starts no thread.
    module Renewals
      INTERVAL_SECONDS = 5

      @mutex = Mutex.new
      @locks = Set.new

      class << self
        def add(lock)
          @mutex.synchronize do
            unless @timer&.alive?
              # After a fork, the locks are the parent's.
              @locks.clear
              @timer = Thread.new { run }
            end
            @locks << lock
          end
        end

        def delete(lock) = @mutex.synchronize { @locks.delete(lock) }

        def tick = @mutex.synchronize { @locks.select!(&:renew) }

        private

        # A thread inherits its creator's interrupt mask, which could keep the process from exiting.
        def run = Thread.handle_interrupt(Object => :immediate) { loop { sleep(INTERVAL_SECONDS) && tick } }
      end
    end
  end
end
