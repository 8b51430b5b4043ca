# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Recognizes the logins and logouts of Warden, and therefore of Devise.
    module WardenSupport
      KEY = /\Awarden\.user\.(.+)\.key\z/
      MAIN_SCOPES = %w[default user].freeze

      class << self
        def users_in(data)
          data.keys.grep(KEY).filter_map do |key|
            id = id_in(data[key])
            name_for(key[KEY, 1], id) if id
          end
        end

        # Ids in other scopes, such as admin:7, may repeat a user's id.
        def name_for(scope, id) = MAIN_SCOPES.include?(scope.to_s) ? id : "#{scope}:#{id}"

        def loaded? = !defined?(::Warden::Manager).nil?

        def install
          return if @is_installed || !loaded?

          @is_installed = true
          ::Warden::Manager.after_set_user(except: :fetch) { |_, proxy, options| logged_in(proxy, options) }
          ::Warden::Manager.before_logout { |_, proxy, options| logging_out(proxy, options) }
          ::Warden::Manager.before_failure { |env, _| failed(env) }
        end

        private

        # Devise stores [[id], salt]. Other apps store an id or a hash.
        def id_in(value)
          case value
          when Hash then value['id']
          when Array then value.find { |each| each.is_a?(Array) }&.join(',') || id_in_pair(value)
          else value
          end
        end

        # A class name may precede the id.
        def id_in_pair(pair) = pair.size > 1 && pair.first.to_s.match?(/\A[A-Z][\w:]*\z/) ? pair[1] : pair.first

        def key_for(options) = "warden.user.#{options[:scope]}.key"

        def logged_in(proxy, options)
          Visit.of(proxy.env)&.note_login(key_for(options)) unless options[:store] == false
        rescue Error
          proxy.set_user(nil, scope: options[:scope], store: false, run_callbacks: false)
          raise
        end

        def logging_out(proxy, options)
          Visit.of(proxy.env)&.note_removal(key_for(options))
        end

        def failed(env)
          visit = env[Visit::KEY] or return
          user = visit.settings[:failed_login_user]&.call(env)
          visit.client.count_failure(user, ip: visit.ip)
        rescue Error
          # The client has logged the error, and the login fails either way.
          nil
        end
      end
    end
  end
end
