# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'ipaddr'

module Holdfast
  module Sessions
    # What a device list shows about a request.
    module Origin
      USER_AGENT_LENGTH_MAX = 256
      IPV4 = /\A(25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.\g<1>){3}\z/

      # The client address according to the framework's trusted proxies, or nil if it is not an address.
      def self.ip(request)
        address = (request.respond_to?(:remote_ip) ? request.remote_ip : request.ip).to_s[/\A[\h:.]+(?=%|\z)/]
        # IPAddr is slow, and an IPv4 address has only one spelling.
        address.nil? || IPV4.match?(address) ? address : IPAddr.new(address).to_s
      rescue StandardError
        # Besides IPAddr's errors, Rails raises IpSpoofAttackError if forwarding headers contradict each other.
        nil
      end

      # `remember_me` describes the app, and tells `holdfast sessions logout` that a cookie can undo it.
      def self.meta(request, settings)
        agent = request.user_agent&.dup&.force_encoding(Encoding::UTF_8)&.scrub
        remember_me = true if RememberMe.new(settings).used?
        JSON.generate({ userAgent: agent&.slice(0, USER_AGENT_LENGTH_MAX), remember_me: }.compact)
      end
    end
  end
end
