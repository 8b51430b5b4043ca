# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'date'
require 'set'
require 'uri'

module Holdfast
  module Sessions
    # The middleware's own options, validated and with their defaults. README.md describes them.
    class Settings
      DEFAULT_SOCKET = '/run/holdfast/holdfast.sock'
      MEMORY_URL = 'memory://'
      # The daemon remembers logouts and adopted ids for this long.
      FALLBACK_SECONDS = 30 * 86_400

      positive = ['a positive number', ->(value) { value.respond_to?(:to_f) && value.to_f.positive? }]
      text = ['a string', ->(value) { value.is_a?(String) || value.respond_to?(:to_path) }]
      callable = ['a lambda', ->(value) { value.respond_to?(:call) }]
      boolean = ['true or false', ->(value) { [true, false].include?(value) }]
      array = ['an array', ->(value) { value.is_a?(Array) }]
      one_of = ->(*values) { ["one of #{values.join(', ')}", ->(value) { values.include?(value.to_s) }] }

      # Each option's default, its description for an error message, and its check. Namespace checks its own.
      OPTIONS = {
        url: [nil, *text],
        socket: [DEFAULT_SOCKET, *text],
        session_namespace: [nil],
        namespace_since: [nil],
        password: [nil, *text],
        protocol: [2, *one_of.call('2', '3')],
        ssl_params: [nil, 'a hash', ->(value) { value.is_a?(Hash) }],
        timeout: [25, *positive],
        idle_seconds: [nil, *positive],
        days: [nil, *positive],
        lock: [nil, *one_of.call('true', 'false')],
        lock_wait: [5, 'a number of seconds from 0 to 3600', LockPolicy.method(:wait?)],
        lock_paths: [[], 'an array of paths that start with /', lambda { |value|
          value.is_a?(Array) && value.all? { |path| path.is_a?(String) && path.start_with?('/') }
        }],
        last_write_wins: [[], 'an array of session keys', lambda { |value|
          value.is_a?(Array) && value.all? { |key| key.is_a?(String) || key.is_a?(Symbol) }
        }],
        limit: [nil, 'an integer from 1 to 10000', ->(value) { value.is_a?(Integer) && value.between?(1, 10_000) }],
        limit_policy: [:evict, *one_of.call('evict', 'reject')],
        bind: [:off, *one_of.call('off', 'report', 'enforce')],
        indifferent_keys: [nil, *boolean],
        user_key: [nil, 'a session key or false', lambda { |value|
          value == false || ((value.is_a?(String) || value.is_a?(Symbol)) && !value.empty?)
        }],
        user_from: [nil, *callable],
        guest_ids: [nil, *array],
        revoke_closed_accounts: [true, *boolean],
        failed_login_user: [nil, *callable],
        remember_cookies: [[], *array],
        on_revoke: [nil, *callable],
        migrate: [false, 'true or a hash with namespace and database', lambda { |value|
          value.is_a?(Hash) ? (value.keys - %i[namespace database]).empty? : [true, false].include?(value)
        }],
        fallback: [nil, *callable],
        since: [nil, 'a Date or a Time that is not in the future', lambda { |value|
          # A later date would keep the fallback in use after the daemon has forgotten the first logouts.
          (value.is_a?(Date) || value.is_a?(Time)) && value.to_time <= Time.now
        }],
        logger: [nil, 'a logger', ->(value) { value.respond_to?(:error) }]
      }.freeze

      # Shared by the process, because Rack::Builder can rebuild an app for every request.
      WARNINGS = Set.new
      private_constant :WARNINGS

      # `namespace` is nil for the unnamed one, and `uri` if the address is not a URL.
      attr_reader :namespace, :uri

      def initialize(options = {})
        @options = options.dup
        @values = OPTIONS.to_h do |name, (default, description, check)|
          value = options[name]
          next [name, default] if value.nil?
          raise ArgumentError, "holdfast-sessions: the option #{name} must be #{description}" if check && !check[value]

          [name, value]
        end
        @endpoint = parse_address unless memory?
        namespace = Namespace.parse(self[:session_namespace])
        @namespace = (namespace unless namespace == Namespace::UNNAMED)
        Namespace.reject_since(self[:namespace_since])
        IgnoredOptions.warnings(options, self).each { |message| warn_once(message) }
        if self[:user_key] && self[:user_from]
          raise ArgumentError, 'holdfast-sessions: set either the option user_key or user_from, not both'
        end
        return if self[:since] || !self[:fallback]

        raise ArgumentError, 'holdfast-sessions: the option fallback must come with since, the date of the switch'
      end

      def [](name) = @values.fetch(name)

      # A login that the middleware cannot see would keep its session id, and escape a logout everywhere.
      def require_known_logins
        return if !self[:user_key].nil? || self[:user_from] || WardenSupport.loaded?

        raise ArgumentError, 'holdfast-sessions: set the option user_key to the session key that holds the user, ' \
                             'such as "user_id", or to false if the app has no logins or calls HoldfastSession.login'
      end

      # Returns a copy with some options changed.
      def merge(options) = Settings.new(@options.merge(options))

      # The default would print the password.
      def inspect = "#<#{self.class} #{name}>"

      def address = (self[:url] || self[:socket]).to_s

      def memory? = address == MEMORY_URL

      # The address without credentials, for log messages.
      def name = memory? ? MEMORY_URL : @endpoint[:path] || "#{@endpoint[:host]}:#{@endpoint[:port]}"

      # The in-memory backend needs none, because each namespace has its own.
      def selector = (namespace unless memory?)

      def cookie_name = (@options[:key] || 'rack.session').to_s

      # The database number in the URL, which selects nothing.
      def url_database
        return unless uri

        uri.query.to_s[/(?:\A|&)db=(\d+)/, 1] || (uri.path.to_s[%r{\A/(\d+)}, 1] unless uri.scheme == 'unix')
      end

      # Nil means that requests take turns.
      def lock = (self[:lock].to_s == 'true' unless self[:lock].nil?)

      def rejects? = !self[:limit].nil? && self[:limit_policy].to_s == 'reject'

      # The previous store's namespace and database, or nil. The defaults are those of redis-rack.
      def migration
        return unless self[:migrate]

        { namespace: 'rack:session', database: 0 }.merge(self[:migrate] == true ? {} : self[:migrate])
      end

      # The fallback hook, while it is safe to use.
      def fallback
        return if memory? || !self[:fallback]
        return self[:fallback] if Time.now.to_i < self[:since].to_time.to_i + FALLBACK_SECONDS
        return if @has_logged_end

        @has_logged_end = true
        log('the fallback ended 30 days after its since date; correct the date or remove the fallback')
        nil
      end

      # Whether users can have sessions that await adoption, which are not listed.
      def adopts? = [migration, fallback].any?

      # The options for Redis.new. Giving a URL keeps redis-rb from taking a password or database from REDIS_URL.
      def redis_options
        { url: 'redis://localhost', timeout: self[:timeout].to_f, reconnect_attempts: 0, **@endpoint,
          password: self[:password] || @endpoint[:password], db: migration&.fetch(:database),
          ssl_params: self[:ssl_params] }.compact
      end

      # The users who are logged in according to a session's data, in the order of their logins.
      def users_in(data, guests: self[:guest_ids])
        # The lambda gets a copy, because the data is about to be saved or is the base of a merge.
        found = self[:user_from] ? self[:user_from].call(KeyTypes.copy(data, false)) : user_under_key(data)
        users = without_guest(found, guests)
        users += WardenSupport.users_in(data) unless self[:user_from]
        users.filter_map { |user| user.to_s if user && !user.to_s.empty? }.uniq
      end

      def user_in(data) = users_in(data).first

      def warn_once(message) = (log(message, :warn) if WARNINGS.add?(message))

      def log(message, level = :error)
        logger = self[:logger] || (Rails.logger if defined?(Rails.logger))
        line = "holdfast-sessions: #{message}"
        level = :error unless logger.respond_to?(level)
        logger ? logger.public_send(level, line) : warn(line)
      end

      # The options of a command that logs a user in.
      def login_options(ip)
        { login: true, limit: ([self[:limit], self[:limit_policy].upcase] if self[:limit]),
          bind: ([ip, self[:bind].upcase] if ip && self[:bind].to_s != 'off') }
      end

      private

      def user_under_key(data)
        user = data[self[:user_key].to_s] if self[:user_key]
        return user unless user.is_a?(Hash)
        return if user.empty?

        user.fetch('id') do
          raise ArgumentError, 'holdfast-sessions: the hash under user_key has no id; set the option user_from instead'
        end
      end

      def without_guest(user, guests)
        if guests.nil? && user.eql?(0)
          warn_once('the user id 0 counts as a guest; set guest_ids to [] if it is a real user, or else to [0]')
        end
        [user] - (guests || [0])
      end

      def parse_address
        return { path: address } unless address.empty? || address.include?(':/')

        @uri = URI.parse(address)
        return { path: unescape(uri.path) } if uri.scheme == 'unix' && uri.host.to_s.empty? && uri.path.size > 1
        raise URI::InvalidURIError unless %w[redis rediss].include?(uri.scheme) && !uri.hostname.to_s.empty?

        password = unescape(uri.password) unless uri.password.to_s.empty?
        { host: uri.hostname, port: uri.port || 6379, ssl: uri.scheme == 'rediss', password: }
      rescue URI::Error, ArgumentError
        # The original error quotes the URL, which may contain a password.
        raise ArgumentError, 'holdfast-sessions: the option url must be a socket path, unix:///path, ' \
                             'redis://host:port, rediss://host:port or memory://', cause: nil
      end

      def unescape(text) = URI.decode_www_form_component(text.gsub('+', '%2B'))
    end
  end
end
