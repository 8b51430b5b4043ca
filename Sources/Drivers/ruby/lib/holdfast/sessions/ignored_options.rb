# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Describes the options that have no effect. It quotes no values, because they can be passwords.
    module IgnoredOptions
      # The options that Rack and Rails' cookie jar read.
      RACK_OPTIONS = %i[key path domain tld_length expire_after max_age expires secure assume_ssl httponly http_only
                        same_site partitioned defer renew skip drop sidbits secure_random cookie_only].freeze
      ADVICE = "set the option session_namespace to keep this app's sessions apart"
      KEY_PREFIX = "ignoring the option namespace, which is the key prefix of other stores; #{ADVICE}".freeze
      DATABASE = "ignoring the URL's database number; #{ADVICE}".freeze

      def self.warnings(options, settings)
        ignored = unused(options, settings).map { |name| "the option #{name}" } + url_parts(settings.uri)
        warnings = ignored.map { |subject| "ignoring #{subject}, which has no effect here; remove it" }
        warnings << KEY_PREFIX if options[:namespace]
        warnings << DATABASE if settings.url_database
        warnings
      end

      def self.unused(options, settings)
        used = Settings::OPTIONS.keys + RACK_OPTIONS + [:namespace]
        used -= [:socket] if settings[:url]
        used -= [:guest_ids] unless settings[:user_key] || settings[:user_from]
        used -= [:since] unless settings[:fallback]
        used -= [:ssl_params] unless settings.address.start_with?('rediss:')
        options.compact.keys - used
      end

      def self.url_parts(uri)
        return [] unless uri

        parts = (uri.query.to_s.scan(/(?:\A|&)([\w.-]+)=/).flatten - ['db']).map { |name| "parameter #{name}" }
        parts << 'user name' unless uri.user.to_s.empty?
        parts << 'key prefix' unless uri.scheme == 'unix' || uri.path.to_s.match?(%r{\A/?\d*/?\z})
        parts << 'fragment' if uri.fragment
        parts.map { |part| "the URL's #{part}" }
      end
      private_class_method :unused, :url_parts
    end
  end
end
