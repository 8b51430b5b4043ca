# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'digest'

module Holdfast
  module Sessions
    # Limits how long a superseded id keeps requests from starting a new session. The daemon reports that an id was
    # replaced, but not when. A marker key records that in its TTL, so the hosts' clocks do not matter.
    module Superseded
      PROTECTION_MILLISECONDS = 10_000
      # The daemon's default for how long it reports an id as replaced.
      MARKER_MILLISECONDS = 300_000

      class << self
        # Starts the protection. Never fails, because the response must carry the new id.
        def mark(client, id)
          client.add_key(key_of(id), MARKER_MILLISECONDS)
        rescue Error
          nil
        end

        # Whether a request with this id may be concurrent with the one that replaced it.
        def protected?(client, id)
          remaining = client.milliseconds_left(key_of(id))
          # The marker is still on its way, or the id was replaced by a client that writes none.
          mark(client, id) if remaining.negative?
          remaining.negative? || MARKER_MILLISECONDS - remaining < PROTECTION_MILLISECONDS
        rescue Error
          true
        end

        private

        def key_of(id) = "holdfast:superseded:#{Digest::SHA256.hexdigest(id)}"
      end
    end
  end
end
