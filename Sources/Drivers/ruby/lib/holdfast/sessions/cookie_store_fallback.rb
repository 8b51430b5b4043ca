# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'openssl'

module Holdfast
  module Sessions
    # The fallback hook for the encrypted cookies of Rails' CookieStore.
    class CookieStoreFallback
      # The old id cannot become the new one, because the cookie store did not treat it as a secret.
      FORMER_ID_KEY = 'former_session_id'

      # `key` is the name of the session cookie. With `once_per_user`, only one login of each user is adopted, so that
      # no copy from before a change of Rails' session_id can undo a logout. The user's other devices log in again.
      def initialize(key, once_per_user: false)
        @key = key.to_s
        @once_per_user = once_per_user
      end

      def call(cookie, request)
        settings = request.get_header(Visit::KEY).settings
        # The request's own jar would send the old cookie again if it has a rotated secret.
        jar = ActionDispatch::Cookies::CookieJar.build(request, @key => cookie).signed_or_encrypted
        original, data = Adoption.converting(settings) { with_json(jar[@key], settings) }
        former_id = data&.delete('session_id') or return
        # Hosts with an earlier release must arrive at the same id, and they treat 0 as a user.
        users = settings.users_in(data, guests: []).sort
        logins = settings.users_in(data).sort.map do |user|
          digest(request, 'login', user, (former_id unless @once_per_user))
        end
        { data: { FORMER_ID_KEY => former_id }.merge(original.transform_keys(&:to_s).except('session_id')),
          id: id_for(request, former_id, users, data), logins: }
      end

      private

      def with_json(data, settings) = ([data, Contents.new(data, settings).data] if data.is_a?(Hash))

      # Rails encrypts the cookie again for every response. All of those copies must lead to one session, or an earlier
      # copy would undo a logout. The logins are included, with Devise's password salt, so that a copy from before a
      # login or a password change does not gain the later access.
      def id_for(request, former_id, users, data)
        digest(request, former_id, users, data.select { |key, _| WardenSupport::KEY.match?(key) }.sort)
      end

      def digest(request, *values)
        secret = request.key_generator.generate_key('holdfast adopted session')
        OpenSSL::HMAC.hexdigest('SHA256', secret, JSON.generate(values))[0, 32]
      end
    end
  end
end
