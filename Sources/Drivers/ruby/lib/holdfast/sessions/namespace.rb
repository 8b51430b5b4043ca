# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The option `session_namespace`. Other stores call their key prefix `namespace`, and treating such a leftover as a
    # name would log everybody out.
    module Namespace
      NAME = /\A[A-Za-z0-9][A-Za-z0-9._-]{0,63}\z/
      UNNAMED = '-'

      # Returns the valid name as text.
      def self.parse(name)
        if name.to_s.empty? || name == false
          raise ArgumentError, "holdfast-sessions: set the option session_namespace to a name of the app's own, such " \
                               'as "shop", or to "-" to keep the sessions of one existing app that had no name'
        end
        unless name.to_s == UNNAMED || NAME.match?(name.to_s)
          raise ArgumentError, 'holdfast-sessions: the option session_namespace must be 1 to 64 letters, digits, ' \
                               'dots, underscores or hyphens, starting with a letter or a digit'
        end

        name.to_s
      end

      # Ignoring this option would log out the users whose sessions have not moved yet.
      def self.reject_since(since)
        return if since.to_s.empty?

        raise ArgumentError, 'holdfast-sessions: the option namespace_since no longer exists; finish the switch on ' \
                             '1.3, keep the name, and remove the option'
      end
    end
  end
end
