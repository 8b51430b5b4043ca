# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A session's idle timeout and absolute lifetime, in seconds.
    class Lifetimes
      DEFAULT_IDLE = 7200
      DEFAULT_ABSOLUTE = 30 * 86_400
      # The daemon's limit, ten years.
      MAX = 315_360_000

      attr_reader :idle, :absolute

      # `cookie` is the cookie's lifetime, and `own` the same if a request has set it.
      def initialize(settings, cookie, own)
        idle = (own || settings[:idle_seconds] || cookie || DEFAULT_IDLE).to_i
        chosen = (settings[:days].to_f * 86_400).ceil if settings[:days]
        @absolute = [chosen || [DEFAULT_ABSOLUTE, cookie.to_i, idle].max, MAX].min
        @idle = idle.clamp(1, @absolute)
        # Rack renews a cookie's lifetime with every response, so only `days` may end the session earlier.
        @slides = !cookie.nil? && !chosen
      end

      # Whether a session with this many milliseconds left after a read would end before its renewed cookie.
      def cut_short?(ttl) = @slides && !ttl.nil? && ttl / 1000.0 < idle - [2 * Record::SLIDE_SECONDS, idle / 2.0].min

      # The options that apply these lifetimes to a stored session. The margin makes the next extension a rare event.
      def renewal = { idle:, absolute: ([absolute + DEFAULT_ABSOLUTE, MAX].min if @slides) }.compact

      # A linked login must not expire before its session.
      def for_link = { absolute:, **renewal }

      def slides? = @slides
    end
  end
end
