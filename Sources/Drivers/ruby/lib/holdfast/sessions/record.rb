# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # One session in Holdfast, as a request last read or wrote it.
    class Record
      ID_FORMAT = /\A[!-~]{16,256}\z/
      SLIDE_SECONDS = 60

      # The one that Holdfast has recorded.
      attr_reader :user
      # The milliseconds that the read left the session, or nil once its lifetimes have been set.
      attr_accessor :ttl

      # The state is :new, :stored, :gone (revoked since the read) or :superseded (regenerated before the read).
      # The block generates an id, if the record needs one.
      def initialize(client, &new_id)
        @client = client
        @new_id = new_id
        @state = :new
        remember('{}')
      end

      # The lock stays with the original.
      def initialize_copy(_original) = (@lock = nil)

      def id = @id ||= @new_id.call

      # The app gets only copies of this.
      def data = @data ||= Payload.read(@text)

      # The base of a merge. It is not the stored text, because the daemon compares it with this driver's JSON.
      def text = @text ||= JSON.generate(KeyTypes.prune(data))

      def unchanged?(new_text) = new_text == @read_text || new_text == text

      def users = [*user, *@client.settings.users_in(data), *LinkedLogins.ids_in(data, @client.settings).keys]

      def stored? = @state == :stored

      def superseded? = @state == :superseded

      # Whether only a login may store anything.
      def gone? = @state == :gone || superseded?

      # Allows a new session after a superseded id. That is safe because the request has seen none of the old data.
      def start_over = (@state = :new if superseded?)

      # Whether a guest's data is from before the wait, during which another request changed the id.
      def former_guest? = @has_former_data && stored? && users.empty?

      def locked? = @lock&.exclusive? == true

      def turn? = @lock&.exclusive? == false

      # Records that a sub-request has changed these keys.
      def exempt(keys) = @policy&.exempt(keys)

      # Keeps a write from releasing the lock.
      def keep_lock = (@keeps_lock = true)

      def written? = @is_written == true

      # Whether the record still has the id that the request's cookie led to.
      def original_id? = !@original_id.nil? && id == @original_id

      # Whether another request has changed or ended the session since the read.
      def outdated?(ip:)
        stored = @client.get(id, ip:, notouch: true)
        !stored.is_a?(Client::Stored) || stored.version != @version
      end

      # Reads a session, and returns false if its id is unknown. Unless it is usable, the record keeps its fresh id.
      def load(cookie_id, ip:, lock:)
        @policy = lock
        stored = lock.open(cookie_id, ip:, slide: SLIDE_SECONDS)
        if stored.is_a?(Client::Stored)
          @lock = Lock.new(@client, cookie_id, stored.token, is_exclusive: lock.locks?) if stored.token
          @has_former_data = stored.former
        end
        @state = :superseded if stored == :superseded
        adopt(stored, cookie_id) if stored.is_a?(Client::Stored)
        !stored.nil?
      ensure
        unlock unless stored?
      end

      def create(text, **options)
        @client.create(text, id:, **options)
        @user = options[:user]
        saved(text, 1)
      end

      # Releases the lock if it succeeds. The version stays, because Holdfast may have merged changes that this request
      # has not seen.
      def write(new_text, companions)
        return @state = :gone unless set(new_text, version: @version, merge: text, **check(companions))

        outer_records.each { |other| other.exempt(Payload.changed_keys(new_text, text)) }
        saved(new_text, @version)
        unlock unless @keeps_lock
      rescue SessionBusyError => e
        @state = :gone if e.message.include?(' a new ID')
        raise
      end

      # Changes the id and the data in one step. The record is gone afterward if the session was revoked.
      def regenerate(new_id, text, **options)
        version = @version
        merged = text
        is_unchanged = unchanged?(text)
        HoldfastSession::MERGES_MAX.times do
          changes = is_unchanged ? {} : { version:, data: merged }
          result = @client.regenerate(id, id: new_id, token: @lock&.token, **changes, **options)
          return moved(new_id, text, options[:user], changes[:version] == @version) if result == :moved

          stored = @client.get(id, ip: options[:ip]) if result == :conflict
          return not_moved(text, options[:user]) unless stored.is_a?(Client::Stored) && Payload.parse(stored.data)

          try_out(text) unless locked?
          version = stored.version
          merged = Payload.merge(text, self.text, stored.data)
        end
        raise Error, 'CONFLICT too many requests are writing this session'
      end

      def destroy
        if @has_former_data && user && stored?
          raise SessionBusyError, 'LOCKBUSY the session was not ended, because its id changed while the request waited'
        end

        @client.destroy(id) if stored?
        unlock
      end

      # Ends the session because one of its linked logins was revoked.
      def revoke
        destroy
        @state = :gone
      end

      def unlock
        @lock&.release
        @lock = nil
      end

      private

      # A companion changes with its value, so checking the value is enough.
      def check(companions) = @policy&.check(companions | KeyTypes.companions_in(data)) || {}

      # Raises if writing the text would lose another request's change, or if another request has replaced the id.
      def try_out(text)
        options = check(KeyTypes.companions_in(Payload.read(text)))
        options.empty? || @client.set(id, text, version: @version, merge: self.text, **options, dryrun: true)
      end

      # A login stores its changes in a new session, but those of a rotation are lost.
      def not_moved(text, user)
        @state = :gone
        try_out(text) unless user || unchanged?(text)
      end

      # A request that was forwarded with the same env has finished, but its record still serves the outer request.
      def outer_records
        visits = CurrentRequest.visits.flat_map { |visit| [visit, *visit.nesting.sources] }
        visits.filter_map(&:record).select { |other| other.id == id && !other.equal?(self) }
      end

      def set(data, **options)
        @lock && !@keeps_lock ? @lock.write(id, data, **options) : @client.set(id, data, **options, token: @lock&.token)
      end

      def adopt(stored, cookie_id)
        data = Payload.parse(stored.data)
        unless data
          return @client.settings.log('a stored session is not a JSON object; leaving it unchanged and ignoring it')
        end

        @id = @original_id = stored.id || cookie_id
        @version = stored.version
        @user = stored.user
        @ttl = stored.ttl
        @state = :stored
        @data = data.compact
        @read_text = stored.data
        @text = nil
      end

      # After a merge the version stays outdated, so that a later write is merged too.
      def moved(new_id, text, user, is_exact)
        @id = new_id
        @lock&.id = new_id
        @user = user || @user
        saved(text, is_exact ? @version + 1 : @version)
      end

      def saved(text, version)
        @version = version
        @state = :stored
        @is_written = true
        remember(text)
      end

      def remember(text)
        @text = text
        @data = @read_text = nil
      end
    end
  end
end
