# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The class methods of HoldfastSession. Outside a request, they use the settings of the newest middleware.
    # A user is a name, an id or a model.
    module Helpers
      class << self
        attr_writer :client

        # Raises without a middleware or `configure`, because a guessed namespace would revoke the wrong sessions.
        def client = @client ||= Client.new(Settings.new)

        def configured? = !@client.nil?

        # One process can serve several apps, each with its own namespace.
        def client_for(env) = (env&.[](Visit::KEY) || CurrentRequest.env&.[](Visit::KEY))&.client || client
      end

      # The address of holdfastd.
      def socket = Helpers.client.settings.address

      def socket=(address)
        Helpers.client = Client.new(Helpers.client.settings.merge(url: nil, socket: address))
      end

      # Sets the options for a process that has no middleware, such as a job worker.
      def configure(**options)
        Helpers.client = Client.new(Settings.new(options))
      end

      # Sends any command. Returns the reply in its RESP2 shape, and raises redis-rb's errors.
      def ask(*words) = client_for.ask(*words)

      # Stores the user in session['user']. When the session is saved, it becomes the user's and gets a new id.
      # Warden and Devise logins do not need this. Raises SessionLimitError if the limit rejects the login.
      def login(env, user)
        name = names_of(user, env).first
        env['rack.session'][Payload::USER_KEY] = user.is_a?(Integer) ? user : name
        env['rack.session'].options[:renew] = true
        Visit.of(env)&.login(name)
        user
      end

      # Saves the changes so far, and releases the session's lock or turn early.
      def release(env) = visit(env)&.release

      # Lists a user's sessions as hashes of handle, created, seen, ttl (in milliseconds), ip, meta, user_agent and
      # current. The session of the request `current` is marked.
      def devices(user, current: nil)
        visit = settled_visit(current)
        names_of(user, current).flat_map do |name|
          handle = visit&.handle_for(name)
          client_for(current).list(name).map { |device| device.merge(current: device[:handle] == handle) }
        end
      end

      # Revokes one session of a user. Returns a Revocation.
      def revoke(user, handle)
        names = names_of(user)
        RememberMe.new(client_for.settings).revoking(names) do
          Revocation.sum(names.map { |name| client_for.kill(name, handle) })
        end
      end

      # Revokes a user's sessions, except that of the request `but`. Returns a Revocation.
      def logout_everywhere(user, but: nil)
        names = names_of(user, but)
        kept = settled_visit(but)
        RememberMe.new(client_for(but).settings).revoking(names) do
          Revocation.sum(names.map { |name| client_for(but).log_out_all(name, except: kept&.id_for(name)) })
        end
      end

      # Revokes the other sessions of the request's user. Pass the user if the session can have several logins.
      def logout_others(env, user = nil) = logout_everywhere(user || settled_visit(env)&.users&.first, but: env)

      # Counts a failed login. Returns the user's failures today.
      def count_failed_login(user, env = nil)
        name = user.respond_to?(:id) ? names_of(user, env).first : user
        client_for(env).count_failure(name, ip: visit(env)&.ip)
      end

      # Passes each Event to the block, on a background thread. Returns an object with `cancel`.
      def on_revocation(&callback)
        raise ArgumentError, 'holdfast-sessions: on_revocation needs a block' unless callback

        Subscription.for(client_for).on_revocation(callback)
      end

      # Calls the block once, on a background thread, when a session has ended. Takes a request's env or a session id.
      # Returns an object with `cancel`.
      def watch(session, &callback)
        raise ArgumentError, 'holdfast-sessions: watch needs a block' unless callback

        env = session if session.is_a?(Hash)
        raise ArgumentError, 'holdfast-sessions: the request did not pass the middleware' if env && !visit(env)

        client = client_for(env)
        Subscription.for(client).watch(Watch.new(client, env ? visit(env).ids : [session.to_s], callback))
      end

      private

      # Controller tests have a session, but no middleware and therefore no visit.
      def visit(env) = env&.[](Visit::KEY)

      # Completes a pending login or rotation, so that Holdfast knows the request's id.
      def settled_visit(env) = Visit.of(env)&.tap(&:settle_id)

      def names_of(user, env = nil) = UserNames.of(user, client_for(env).settings)

      def client_for(env = nil) = Helpers.client_for(env)
    end
  end
end
