# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The session of one request. It decides which commands a save needs, as Sources/Drivers/README.md specifies.
    class Visit
      KEY = 'holdfast.session'

      attr_reader :client, :outage

      # `lifetime` is the middleware's cookie lifetime. The block generates an id.
      def initialize(client, request, lifetime, &new_id)
        @client = client
        @request = request
        @default_lifetime = lifetime
        @new_id = new_id
      end

      def settings = client.settings

      def ip = @ip ||= Origin.ip(@request)

      def inspect = "#<#{self.class}>"

      def id = Rack::Session::SessionId.new(@record.id)

      def stored? = @record&.stored? || false

      # Whether the browser's cookie no longer names the session.
      def new_id? = stored? && @record.id != @cookie_id

      def logged_out? = @has_logged_out == true

      # Reads the session once, and returns its data.
      def load(cookie_id)
        @record ||= noting_outage { read(cookie_id) }
        JSON.parse(@record.text).except(Payload::LIFETIME_KEY)
      end

      # Makes the session the user's at the next save.
      def login(user)
        @pending_user = user.to_s
        save_rejectable_login
      end

      # Warden has stored a user under this key. The data alone would not tell a second login from an id rotation.
      def note_login(key)
        data = current_data
        @is_login = true if user_in(data) != user_in(data.except(key))
        save_rejectable_login
      end

      # Logs out now if removing the key ends the login.
      def note_removal(key)
        data = current_data
        log_out if user_in(data) && !user_in(data.except(key))
      end

      # Revokes the id. Later writes start an anonymous session.
      def log_out
        current_data
        noting_outage { @record.destroy }
        @has_logged_out ||= !(@record.user || settings.user_in(@record.data)).nil?
        options[lifetime_option] = @default_lifetime if lifetime && lifetime == @record.data[Payload::LIFETIME_KEY]
        @record = Record.new(client, @new_id.call)
        @pending_user = @is_login = nil
        publish_id
      end

      # Stores the session if it has changed.
      def save
        data = current_data
        user = user_logging_in(data)
        log_out if !user && lost_user?(data)
        noting_outage { user ? store_login(user, data) : store(data) }
        # Rack sends a renewed id even if the cookie is deferred.
        options[:renew] = options[:defer] = false if options[:renew]
        @pending_user = @is_login = nil
        publish_id
      end

      # A cookie with a lifetime is sent with every response. That must not replace the cookie of a concurrent login.
      def sends_cookie?
        return false unless stored?
        return true if new_id? || @record.written? || !lifetime

        client.get(@record.id, ip:, notouch: true).is_a?(Client::Stored)
      rescue UnavailableError
        false
      end

      # The handle that identifies this session in a device list.
      def handle
        stored = client.get(@record.id, ip:, notouch: true, full: true) if stored?
        stored.handle if stored.is_a?(Client::Stored)
      end

      # A response body that loads the session afterward takes no lock, because nothing would release it.
      def finish
        @is_finished = true
        @record&.unlock
      end

      private

      def session = @request.get_header('rack.session')

      def options = session.options

      def lifetime_option = options[:max_age] ? :max_age : :expire_after

      def lifetime = options[lifetime_option]&.to_i

      def own_lifetime = (lifetime unless lifetime == @default_lifetime)

      def idle_seconds
        seconds = own_lifetime || settings[:idle_seconds] || lifetime || Settings::DEFAULT_IDLE_SECONDS
        seconds.to_i.clamp(1, settings.absolute_seconds)
      end

      def attributes = { idle: idle_seconds, absolute: settings.absolute_seconds, ip:, meta: Origin.meta(@request) }

      def read(cookie_id)
        @cookie_id = cookie_id
        record = Record.new(client, @new_id.call)
        record.load(cookie_id, attributes.merge(lock: settings.lock? && !@is_finished)) if cookie_id
        stored_lifetime = record.data[Payload::LIFETIME_KEY]
        options[lifetime_option] = stored_lifetime if stored_lifetime.is_a?(Integer) && !own_lifetime
        record
      end

      def current_data
        session.send(:load_for_write!)
        session.to_hash.compact
      end

      def encode(data) = JSON.generate(own_lifetime ? data.merge(Payload::LIFETIME_KEY => own_lifetime) : data)

      # The lambda in user_from always sees the data as it is stored, with string keys.
      def user_in(data) = settings.user_in(JSON.parse(JSON.generate(data)))

      # A login that can be rejected is saved now, so that the app can handle the error.
      def save_rejectable_login = (save if settings.rejects?)

      def user_logging_in(data)
        return @pending_user if @pending_user

        user = user_in(data) or return
        user if @is_login || ![settings.user_in(@record.data), @record.user].include?(user)
      end

      def lost_user?(data)
        return !user_in(data) if settings.user_in(@record.data)

        # HoldfastSession.login keeps the user under this key.
        @record.user && @record.data['user'].to_s == @record.user && !data.key?('user')
      end

      def store(data)
        text = encode(data)
        @record.start_over if options[:renew]
        if !@record.stored?
          @record.create(text, **attributes) unless @record.gone? || data.empty?
        elsif options[:renew]
          @record.regenerate(@new_id.call, text, ip:, idle: (idle_seconds if new_lifetime?))
        elsif text != @record.text
          client.touch(@record.id, ip:, idle: idle_seconds) if new_lifetime?
          @record.write(text)
        end
      end

      def new_lifetime? = own_lifetime != @record.data[Payload::LIFETIME_KEY]

      def store_login(user, data)
        text = encode(data)
        login = { **attributes, user:, login: true, limit: limit_words, bind: bind_words }
        former = @record
        @record.regenerate(@new_id.call, text, **login) if @record.stored?
        return if @record.stored?

        @record.unlock
        @record = Record.new(client, @record.gone? ? @new_id.call : @record.id)
        @record.create(text, **login)
      rescue Error
        @record = former
        undo_login
        raise
      end

      def limit_words = ([settings[:limit], settings[:limit_policy].upcase] if settings[:limit])

      def bind_words = ([ip, settings[:bind].upcase] if ip && settings[:bind].to_s != 'off')

      # Without this, a later save could store the user's identity under the old id.
      def undo_login
        current_data.each_key { |key| session.delete(key) }
        session.update(load(@cookie_id))
        @pending_user = @is_login = nil
        options[:renew] = false
      end

      def publish_id
        session.respond_to?(:id=) ? session.id = id : options[:id] = id
      end

      # Frameworks such as Sinatra turn the error into a 500 response, which the middleware then corrects.
      def noting_outage
        yield
      rescue UnavailableError => e
        @outage = e
        raise
      end
    end
  end
end
