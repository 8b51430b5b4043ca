# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'monitor'

module Holdfast
  module Sessions
    # The session of one request. It decides which commands a save needs, as Sources/Drivers/README.md specifies.
    class Visit
      KEY = 'holdfast.session'

      # `outage` and `rejection` are errors that were raised to the app.
      attr_reader :client, :nesting, :record, :outage, :rejection

      # The visit behind an env's session. Returns nil without the middleware, or if the session is disabled.
      def self.of(env)
        visit = env&.[](KEY)
        visit unless visit&.disabled?
      end

      # `lifetime` is the middleware's cookie lifetime. The block generates an id.
      def initialize(client, request, lifetime, nesting, &new_id)
        @client = client
        @request = request
        @default_lifetime = lifetime
        @new_id = new_id
        @linked = LinkedLogins.new(client)
        @nesting = nesting
        @pending_user, @is_login, @pending_links = nesting.pending_logins
        @pending_logouts = []
        # Action Cable loads the session on another thread, while the request ends.
        @loading = Monitor.new
      end

      def settings = client.settings

      def env = @request.env

      # Call this once Rack has prepared the session.
      def start
        @own_session = session
        # In a sub-request, Rails loads the session before it creates the options.
        restore_lifetime(@record) if @record
      end

      # Rack may now load the session only to renew its cookie, which needs neither the lock nor a turn.
      def note_response = (@has_responded = true)

      # Saves the changes so far, and releases the lock or turn.
      def release
        save if @record&.stored?
        note_response
        @record&.unlock
      rescue UnavailableError
        # Otherwise the final save would fail too, and replace the response of the app's own handler.
        discard_changes
        raise
      end

      def finished? = @is_finished == true

      # Whether the app has replaced the session with one that is not stored, as Rails' :null_session does.
      def disabled? = !session.equal?(@own_session) && @request.session_options[:skip]

      def read?(id) = !@record.nil? && [@cookie_id, @record.id].include?(id)

      # Whether the id is or was that of this request's session.
      def own_id?(id) = id.nil? || [@cookie_id, @record&.id, session.id.to_s].include?(id)

      def ip = @ip ||= Origin.ip(@request)

      def inspect = "#<#{self.class}>"

      def id = Rack::Session::SessionId.new(@record.id)

      def stored? = @record&.stored? || false

      # Whether the browser's cookie no longer names the session.
      def new_id? = stored? && @record.id != @cookie_id

      def logged_out? = @has_logged_out == true

      # Reads the session once, and returns its data.
      def load(cookie_id)
        @loading.synchronize { noting_errors { read(cookie_id) } unless @record }
        KeyTypes.decode(@record.data, settings)
      end

      # The users who are logged in, starting with the session's own.
      def users
        data = contents.data
        [@pending_user || @record.user, *users_in(data), helper_user_in(data)].compact.uniq
      end

      # The users whose logins Holdfast has stored.
      def stored_users = @record.users | @linked.ids.keys

      def pending_logins = [@pending_user, @is_login, @pending_links]

      def pending_users = [@pending_user, (user_in(contents.data) if @is_login), *@pending_links].compact

      # The ids of the session and of its linked logins.
      def ids
        current_data
        [@record.id, *LinkedLogins.ids_in(@record.data, settings).values]
      end

      # Gives the session a new id at the next save.
      def rotate = (options[:renew] = true)

      # Makes the session the user's at the next save.
      def login(user)
        @pending_user = user
        check_limit
      end

      # Warden has stored a user under this key. The data alone would not tell a second login from an id rotation.
      def note_login(key)
        data = contents.data
        if user_in(data) == user_in(data.except(key))
          @pending_links |= users_in(data) - users_in(data.except(key))
        else
          @is_login = true
        end
        check_limit
      end

      # Logs out now if removing the key ends the last login. Otherwise, the save stores the logout.
      def note_removal(key)
        data = contents.data
        return log_out if user_in(data) && !user_in(data.except(key))

        @pending_logouts |= [key] if users_in(data) != users_in(data.except(key))
      end

      # Logs these Warden users out, and keeps the rest of the session.
      def remove_logins(users)
        contents.data.select { |key, value| users_in({ key => value }).intersect?(users) }.each_key do |key|
          note_removal(key)
          session.delete(key)
        end
      end

      # Revokes the id. Later writes start an anonymous session.
      def log_out
        data = current_data
        noting_errors { @record.destroy }
        session.delete(Payload::USER_KEY) if helper_user_in(data)
        @has_logged_out ||= !(@record.user || settings.user_in(@record.data)).nil?
        options[lifetime_option] = @default_lifetime if lifetime && lifetime == @record.data[Payload::LIFETIME_KEY]
        @linked.stored([])
        @record = Record.new(client, &@new_id)
        @settled = nil
        @pending_logouts = []
        clear_pending_logins
        publish_id
      end

      # Stores the session if it has changed.
      def save = CopiedLogins.new(self).guard { commit(defers_data: false) }

      # Completes a login, rotation or logout. The data is stored in one later write, so that a failure cannot leave a
      # login without the changes that follow it, such as a "second factor pending" mark.
      def settle_id = @is_finished ? current_data : CopiedLogins.new(self).guard { commit(defers_data: true) }

      # After an exception, no cookie is sent. An id that nobody knows must not count against the session limit.
      def abandon = (try_to_log_out if stored? && !@record.original_id?)

      # A cookie is sent again if it has a lifetime, and replaced if its session was adopted. Neither may replace the
      # cookie of a concurrent login.
      def sends_cookie?
        return false unless stored?
        return true unless @record.original_id?
        return true if !new_id? && (@record.written? || !lifetime)

        # A request that only reads still succeeds if this fails, but does not renew the cookie.
        renew_lifetimes if cut_short?
        client.get(@record.id, ip:, notouch: true).is_a?(Client::Stored)
      rescue UnavailableError
        false
      end

      # The id under which the user's index has this session, or nil.
      def id_for(user) = (@linked.ids.fetch(user, @record.id) if stored?)

      # The handle that identifies this session in the user's device list.
      def handle_for(user)
        stored = client.get(id_for(user), ip:, notouch: true, full: true) if stored?
        stored.handle if stored.is_a?(Client::Stored)
      end

      # A response body that loads the session afterward takes no lock, because nothing would release it.
      def finish
        # A request that was not saved must not undo the logout of one scope. In an outage, the logout itself fails.
        try_to_log_out unless @pending_logouts.empty? || @outage
        @loading.synchronize { @is_finished = true }
        @record&.unlock
        @lock_policy&.warn_if_changed(request_options)
        @linked.discard_unstored
      end

      private

      def try_to_log_out
        log_out
      rescue Error
        # The client has logged the error, and the session expires by itself.
        nil
      end

      def session = @request.get_header('rack.session')

      def options = session.options

      # In a sub-request, Rails loads the session before it creates the options.
      def request_options = @request.get_header('rack.session.options')

      def lifetime_option = options[:max_age] ? :max_age : :expire_after

      def lifetime = options[lifetime_option]&.to_i

      def own_lifetime = (lifetime unless lifetime == @default_lifetime)

      def lifetimes = Lifetimes.new(settings, lifetime, own_lifetime)

      def attributes
        { idle: lifetimes.idle, absolute: lifetimes.absolute, ip:, meta: Origin.meta(@request, settings) }
      end

      def read(cookie_id)
        @cookie_id = cookie_id
        @lock_policy = LockPolicy.new(client, @request, request_options)
        # A sub-request would wait for its own outer request.
        outer = CurrentRequest.visits.select { |visit| visit.read?(cookie_id) }.map(&:record)
        @lock_policy.share_lock if outer.any?(&:locked?)
        @lock_policy.take_nothing if @has_responded || @is_finished || (outer.any?(&:turn?) && !@lock_policy.locks?)
        record = Loader.new(client, @request, -> { attributes }, ip:, lock: @lock_policy, &@new_id).load(cookie_id)
        record = @nesting.record_to_use(record, cookie_id)
        @linked = LinkedLogins.new(client, record.data[Payload::LOGINS_KEY])
        restore_lifetime(record)
        @record = record
      end

      def restore_lifetime(record)
        stored_lifetime = record.data[Payload::LIFETIME_KEY]
        options[lifetime_option] = stored_lifetime if stored_lifetime.is_a?(Integer) && !own_lifetime
      end

      def current_data
        session.send(:load_for_write!)
        # A session that has replaced ours, such as Rails' null session, does not read the record.
        load(@request.cookies[settings.cookie_name]) unless @record
        session.to_hash.compact
      end

      def contents = Contents.new(current_data, settings)

      def own_members(linked_users)
        ids = @linked.ids.slice(*linked_users)
        { Payload::LIFETIME_KEY => own_lifetime, Payload::LOGINS_KEY => (ids unless ids.empty?) }.compact
      end

      # `data` must be in its stored form, with string keys.
      def users_in(data) = settings.users_in(data)

      # The session's own user. The others are linked.
      def user_in(data)
        users = users_in(data)
        users.include?(@record.user) ? @record.user : users.first
      end

      # The user of HoldfastSession.login. The app's own value under that key is not a login.
      def helper_user_in(data)
        name = data[Payload::USER_KEY].to_s
        name if [@pending_user, @record.user, *@linked.ids.keys, *@nesting.inherited_users].include?(name)
      end

      # The data to compare with in order to recognize a login or a logout.
      def known_data = @settled || @record.data

      # Rejects a login while the app can still handle the error. The save enforces the limit against concurrent logins.
      def check_limit
        return unless settings.rejects?

        users = [user_logging_in(contents.data), *@pending_links].compact - [@record.user, *@linked.ids.keys]
        noting_errors do
          next if users.all? { |user| client.list(user).size < settings[:limit] }

          raise SessionLimitError, 'SESSIONLIMIT the user has reached the session limit'
        end
      rescue Error
        discard_changes
        raise
      end

      def clear_pending_logins
        @pending_user = @is_login = nil
        @pending_links = []
      end

      def commit(defers_data:)
        current = contents
        user = user_logging_in(current.data)
        if !user && lost_user?(current.data)
          log_out
          current = contents
        end
        noting_errors { apply(user, current, defers_data) }
        @settled = (Payload.read(current.text) if defers_data && stored?)
        @pending_logouts = [] unless defers_data
        # Rack sends a renewed id even if the cookie is deferred.
        options[:renew] = options[:defer] = false if options[:renew]
        clear_pending_logins
        publish_id
      end

      def apply(user, contents, defers_data)
        linked_users = [*users_in(contents.data), *helper_user_in(contents.data)].uniq - [user || @record.user]
        # A linked login that takes over the session must not outlive its revocation.
        if user && !@linked.remove(user) && !@is_login && !@pending_user
          @record.revoke
          return @linked.stored([])
        end

        @record.start_over if options[:renew]
        # A login restarts the session's lifetimes, and its links must last as long.
        @linked.expire_after(**lifetimes.renewal) if user && (new_lifetime? || lifetimes.slides?)
        link(linked_users) if user || !@record.gone?
        text = contents.text(own_members(linked_users)) unless defers_data
        user ? store_login(user, text, linked_users) : store(text, contents)
        return if defers_data

        stored? ? @linked.stored(linked_users) : @linked.not_stored(linked_users)
      rescue Error => e
        # The logout of one scope must also hold under the id that another request has given the session.
        @linked.not_stored(linked_users) if e.is_a?(SessionBusyError) && @record.gone?
        discard_changes if user || @pending_links.any?
        raise
      end

      def user_logging_in(data)
        return @pending_user if @pending_user

        user = user_in(data) or return
        user if @is_login || ![user_in(known_data), @record.user].include?(user)
      end

      def lost_user?(data)
        return !user_in(data) if settings.user_in(known_data)

        @record.user && known_data[Payload::USER_KEY].to_s == @record.user && !data.key?(Payload::USER_KEY)
      end

      # This also indexes the additional logins of a session that an earlier release has stored.
      def link(users)
        users.each do |user|
          if @pending_links.include?(user)
            @linked.add(user, @new_id.call, **attributes, **lifetimes.for_link, **settings.login_options(ip))
          elsif !@linked.ids.key?(user)
            @linked.add(user, @new_id.call, **attributes, **lifetimes.for_link)
          end
        end
      end

      # Without a text, only the id changes.
      def store(text, contents)
        if !@record.stored?
          @record.create(text, **attributes) unless @record.gone? || contents.data.empty? || !text
        elsif options[:renew] && text && @record.former_guest?
          start_over(Payload.merge(text, @record.text, '{}'))
        elsif options[:renew]
          renew_lifetimes if new_lifetime? || cut_short?
          @record.regenerate(@new_id.call, text || @record.text, ip:)
        elsif text && !@record.unchanged?(text)
          renew_lifetimes if new_lifetime? || cut_short?
          @record.write(text, contents.companion_names)
        end
      end

      # Stores only the request's own changes, because the former data may hold a login that the store cannot see.
      def start_over(changes)
        (current_data.keys - JSON.parse(changes).keys).each { |key| session.delete(key) }
        @record = Record.new(client, &@new_id)
        changes == '{}' ? @record.revoke : @record.create(changes, **attributes)
      end

      def new_lifetime? = own_lifetime != @record.data[Payload::LIFETIME_KEY]

      def cut_short? = lifetimes.cut_short?(@record.ttl)

      def renew_lifetimes
        @linked.expire_after(**lifetimes.renewal)
        client.touch(@record.id, ip:, **lifetimes.renewal)
        @record.ttl = nil
      end

      def store_login(user, text, linked_users)
        login = { **attributes, user:, **settings.login_options(ip) }
        former = @record
        @record.regenerate(@new_id.call, text || text_to_keep(user), **login) if @record.stored?
        # A new session would undo the revocation of a previous user who stays logged in.
        return if @record.stored? || linked_users.include?(former.user)

        @record.unlock
        @record = Record.new(client) { former.gone? ? @new_id.call : former.id }
        @record.create(text || '{}', **login)
      rescue Error
        @record = former
        raise
      end

      # Another user's identity must not stay in a session that this user's revocations cover.
      def text_to_keep(user) = (@record.user || user_in(@record.data) || user) == user ? @record.text : '{}'

      # After a failed login, a later save could otherwise store the user's identity under the old id.
      def discard_changes
        current_data.each_key { |key| session.delete(key) }
        session.update(load(@cookie_id).except(*@pending_logouts))
        @settled = nil
        clear_pending_logins
        options[:renew] = false
      end

      def publish_id
        session.respond_to?(:id=) ? session.id = id : options[:id] = id
      end

      # Frameworks such as Sinatra turn the error into a 500 response, which the middleware then corrects.
      def noting_errors
        yield
      rescue UnavailableError => e
        @outage = e
        raise
      rescue SessionLimitError => e
        @rejection = e
        raise
      end
    end
  end
end
