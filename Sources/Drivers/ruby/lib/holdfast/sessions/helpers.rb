# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # The class methods of HoldfastSession. Without a request, they use the settings of the newest middleware.
    module Helpers
      class << self
        attr_writer :client

        def client = @client ||= Client.new(Settings.new)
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
      def ask(*words) = Helpers.client.ask(*words)

      # Stores the user in session['user']. When the session is saved, it becomes the user's and gets a new id.
      # Warden and Devise logins do not need this. Raises SessionLimitError if the limit rejects the login.
      def login(env, user)
        raise ArgumentError, 'holdfast-sessions: the user is missing' if user.to_s.empty?

        env['rack.session']['user'] = user
        env['rack.session'].options[:renew] = true
        env[Visit::KEY]&.login(user)
        user
      end

      # Lists a user's sessions as hashes of handle, created, seen, ttl (in milliseconds), ip, meta, user_agent and
      # current. The session of the request `current` is marked.
      def devices(user, current: nil)
        handle = saved_visit(current)&.handle
        client_for(current).list(user).map { |device| device.merge(current: device[:handle] == handle) }
      end

      # Revokes one session of a user. Returns whether it existed.
      def end(user, handle)
        Helpers.client.settings[:on_revoke]&.call(user.to_s)
        Helpers.client.kill(user, handle) == 1
      end

      # Revokes a user's sessions, except that of the request `but`. Returns how many it revoked.
      def log_out_everywhere(user, but: nil)
        kept = saved_visit(but)
        client_for(but).settings[:on_revoke]&.call(user.to_s)
        client_for(but).log_out_all(user, except: (kept.id.public_id if kept&.stored?))
      end

      # Counts a failed login. Returns the user's failures today.
      def login_failed(user, env = nil) = client_for(env).count_failure(user, ip: visit(env)&.ip)

      private

      # Controller tests have a session, but no middleware and therefore no visit.
      def visit(env) = env&.[](Visit::KEY)

      # Completes a pending login or rotation, so that Holdfast knows the request's id.
      def saved_visit(env) = visit(env)&.tap(&:save)

      def client_for(env) = visit(env)&.client || Helpers.client
    end
  end
end
