# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The inherited logins that a save would add to the session of a request with another cookie. A revocation cannot
    # find such a copy before it is stored, so its source must still be live afterward.
    class CopiedLogins
      def initialize(visit)
        @visit = visit
      end

      # The block saves the session.
      def guard
        copies = users_by_source
        return yield if copies.empty?

        # The next request must not see a login that a second save removes.
        @visit.record.keep_lock
        @has_own_login = @visit.pending_users.any?
        # Checking first keeps a revoked login from evicting a valid one.
        copies = copies.reject { |source, users| drop(users, causes_of_end(source)) }
        yield
        # Under a session limit, the copy itself can evict its source.
        copies.each { |source, users| yield if drop(users, causes_of_end(source) - ['evicted']) }
      end

      private

      def users_by_source
        sources = @visit.nesting.sources.select(&:record)
        # After its own logout, the request has no inherited logins left.
        return {} if sources.empty? || @visit.logged_out?

        users = @visit.users - @visit.stored_users - @visit.pending_users
        users.group_by { |user| sources.find { |source| source.record.users.include?(user) } }.except(nil)
      end

      def causes_of_end(source) = source.ids.filter_map { |id| source.client.cause_of_end(id, ip: source.ip) }

      # Returns false if the logins stay. A regenerated id cannot show whether its session was revoked since, so the
      # logins go, but the other data stays. It also stays for a login that this request has made.
      def drop(users, causes)
        return false if causes.empty?

        remove(users) if @has_own_login || causes == ['regenerated']
        session.clear if @visit.users.intersect?(users)
        true
      end

      def remove(users)
        @visit.remove_logins(users)
        session.delete(Payload::USER_KEY) if users.include?(session[Payload::USER_KEY].to_s)
      end

      def session = @visit.env['rack.session']
    end
  end
end
