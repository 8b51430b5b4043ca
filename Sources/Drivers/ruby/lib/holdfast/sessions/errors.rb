# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A command failed. The message starts with the error code.
    class Error < Redis::CommandError
      OUTAGE_CODES = %w[NOMASTER OVERLOADED UNCERTAIN UNREPLICATED].freeze

      # Converts an error reply. Redis quotes the arguments of an unknown command, which include the session id.
      def self.for(reply)
        case reply
        when /\AERR unknown command/
          Error.new('ERR the server lacks the session commands; connect to holdfastd instead of Redis, or upgrade ' \
                    'holdfastd')
        when /\ANOAUTH/, /\AERR Protocol error.* before AUTH/
          Error.new('NOAUTH Holdfast requires a password; set the password option')
        when /\AERR (.*is not a valid option|too many arguments)/
          Error.new("ERR the daemon is older than this driver; upgrade holdfastd (#{reply})")
        when /\ASESSIONLIMIT/ then SessionLimitError.new(reply)
        when /\ALOCK(BUSY|LOST)/ then SessionBusyError.new(reply)
        else (OUTAGE_CODES.include?(reply[/\A\w+/]) ? UnavailableError : Error).new(reply)
        end
      end

      # Holdfast's error code, TIMEOUT or CONNECTION.
      def code = message[/\A\w*/]
    end

    # Sessions are temporarily unavailable. The middleware responds with status 503.
    class UnavailableError < Error; end

    # Another request held the session's lock for too long, changed the same key, or replaced the id.
    class SessionBusyError < UnavailableError; end

    # A login was rejected because the user has too many sessions.
    class SessionLimitError < Error; end

    # The sessions were revoked, but the app has a login cookie that only the option `on_revoke` can invalidate.
    class RememberMeError < Error
      attr_reader :revocation

      def initialize(revocation)
        super('ERR the sessions were revoked, but a remember-me or login cookie can log their devices in again; ' \
              'invalidate its token in the option on_revoke')
        @revocation = revocation
      end
    end
  end
end
