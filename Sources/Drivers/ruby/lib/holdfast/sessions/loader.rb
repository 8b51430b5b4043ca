# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Finds the session that a request's cookie names, in Holdfast or in the previous store.
    class Loader
      READS_MAX = 3

      # `attributes` returns the options for an adopted session, and `lock` is a LockPolicy. The block generates an id.
      def initialize(client, request, attributes, ip:, lock:, &new_id)
        @client = client
        @settings = client.settings
        @request = request
        @attributes = attributes
        @ip = ip
        @lock = lock
        @new_id = new_id
      end

      # Returns a Record, which is new unless the cookie has a usable session.
      def load(cookie) = (cookie && (read(cookie) || migrate(cookie) || fall_back(cookie))) || new_record

      private

      attr_reader :ip

      def id?(text) = Record::ID_FORMAT.match?(text.to_s.b)

      def new_record = Record.new(@client, &@new_id)

      # Returns nil if the id is unknown.
      def read(id, reads_left = READS_MAX - 1)
        record = new_record
        return unless id?(id) && record.load(id, ip:, lock: @lock)

        refusal = refusal_of(record) or return record
        # Another request may just have logged the linked user out, which leaves the other logins valid.
        retries = refusal == :revoked && reads_left.positive? && record.outdated?(ip:)
        revoke(record) if refusal == :revoked && !retries
        record.unlock
        retries ? read(id, reads_left - 1) : new_record
      rescue StandardError
        record&.unlock
        raise
      end

      def refusal_of(record)
        LinkedLogins.refusal(record.data, @settings) { |id| @client.get(id, ip:, slide: Record::SLIDE_SECONDS) }
      end

      def revoke(record)
        record.destroy
        LinkedLogins.new(@client, record.data[Payload::LOGINS_KEY]).stored([])
      end

      def migrate(cookie)
        return unless @settings.migration && id?(cookie)

        Migration.new(@client).import(cookie, **@attributes.call)
        # Also without an import, because a concurrent request may have been faster.
        read(cookie)
      end

      def fall_back(cookie)
        hook = @settings.fallback
        return unless hook && cookie.valid_encoding? && !cookie.empty?

        read(Fallback.new(@client, hook).adopt(cookie, @request, **@attributes.call))
      end
    end
  end
end
