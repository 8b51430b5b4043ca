# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require 'tmpdir'
require_relative 'support'

# Settings, connections and compatibility with earlier releases.
class GemTest < Minitest::Test
  include Support

  PROJECT = ENV.fetch('HOLDFAST_PROJECT')
  Settings = Holdfast::Sessions::Settings

  def client_with(&)
    backend = Object.new.tap { _1.define_singleton_method(:call, &) }
    Holdfast::Sessions::Client.new(Settings.new(session_namespace: '-', logger: Logger.new(log)), backend)
  end

  def test_addresses_are_parsed
    options = Settings.new(session_namespace: '-', url: 'unix:///run/a%20b.sock').redis_options
    assert_equal '/run/a b.sock', options[:path]
    options = Settings.new(session_namespace: '-', url: 'rediss://:p%40s+s@[::1]:7000').redis_options
    assert_equal ['::1', 7000, true, 'p@s+s'], options.values_at(:host, :port, :ssl, :password)
  end

  def test_an_invalid_setting_is_named_and_a_password_is_not_quoted
    [{ url: 'http://:secret@127.0.0.1' }, { url: 'redis://:secret%@127.0.0.1' }, { url: '' }, { limit: 0 },
     { limit_policy: :x }, { bind: true }, { protocol: 4 }, { timeout: -1 }, { migrate: { db: 1 } },
     { fallback: proc {} }, { since: '2020-01-01' }, { since: Date.today + 3 },
     { since: Time.now + 3600 }].each do |options|
      error = assert_raises(ArgumentError) { app(**options) }
      assert_includes error.message, "option #{options.keys.first} must"
      refute_includes error.full_message, 'secret'
    end
    refute_includes app(password: 'secret').inspect, 'secret'
  end

  def test_a_missing_password_is_logged
    browser = visitor(url: ENV.fetch('APP_PASSWORD_URL').sub(/:\w+@/, ''))
    assert_raises(Holdfast::Sessions::Error) { browser.visit { |session| session['a'] = 1 } }
    assert_includes log.string, 'set the password option'
  end

  def test_a_plain_redis_is_reported_without_the_session_id
    client = client_with { |(_, id)| raise Redis::CommandError, "ERR unknown command 'X', with args: '#{id}'" }
    id = unique
    error = assert_raises(Holdfast::Sessions::Error) { client.get(id) }
    assert_includes log.string, 'connect to holdfastd'
    refute_includes log.string + error.full_message, id
  end

  def test_an_error_omits_the_address_that_newer_clients_append
    reply = 'TOOBIG the session is too large (5 MiB)'
    ['', ' (unix:///run/a (1).sock)', ' (redis://127.0.0.1:7000)', ' (rediss://[::1]:7000)'].each do |address|
      client = client_with { |_| raise Redis::CommandError, reply + address }
      assert_equal reply, assert_raises(Holdfast::Sessions::Error) { client.get(unique) }.message
    end
  end

  # Debian's redis-rb has no RESP3, so these are the replies as redis-rb 6 returns them.
  def test_resp3_replies_have_the_same_results
    row = { 'handle' => 'h', 'created' => 1, 'seen' => 2, 'ttl' => 3, 'ip' => '::1', 'meta' => '{"userAgent":"a"}' }
    replies = { 'SESSION.GET' => { 'data' => '{}', 'version' => 4, 'user' => 'ann', 'ttl' => 5, 'id' => nil },
                'SESSION.LIST' => { 'cursor' => '0', 'rows' => [row] }, 'SESSION.LOGIN' => { 'ok' => 1, 'fail' => 2 },
                'SESSION.LOGOUTALL' => { 'count' => 3, 'state' => 'confirmed' } }
    client = client_with { |(name)| replies.fetch(name) }
    assert_equal ['{}', 4, 'ann', 5, nil], client.ask('SESSION.GET', 'id')
    assert_equal [row.transform_keys(&:to_sym).merge(user_agent: 'a')], client.list('ann')
    assert_equal [2, 3], [client.count_failure('ann'), client.log_out_all('ann').count]
  end

  def test_a_replaced_id_is_protected_for_ten_seconds_or_if_its_age_is_unknown
    results = [' (9999 ms ago)', ' (10000 ms ago)', ''].map do |age|
      client_with { |_| raise Redis::CommandError, "NOSESSION regenerated: the id has changed#{age}" }.get(unique)
    end
    assert_equal [:superseded, nil, :superseded], results
  end

  def test_a_star_does_not_log_out_every_user
    assert_raises(ArgumentError) { client_with { flunk }.log_out_all('*') }
  end

  def test_a_forked_process_has_its_own_connection
    app
    parent = HoldfastSession.ask('CLIENT', 'ID')
    child = fork { exit!(HoldfastSession.ask('CLIENT', 'ID') != parent) }
    assert_predicate Process.wait2(child).last, :success?
    assert_equal parent, HoldfastSession.ask('CLIENT', 'ID')
  end

  def test_a_lost_connection_is_replaced
    browser = logged_in(user = unique)
    HoldfastSession.ask('QUIT')
    assert_equal user, browser.user
  end

  def test_the_signatures_are_valid_and_cover_the_class_methods
    directory = File.join(Gem.loaded_specs.fetch('holdfast-sessions').full_gem_path, 'sig')
    # In another process, because Debian's rbs breaks every later require.
    output, = Open3.capture2('ruby', '-rrbs', '-e', <<~RUBY, directory)
      loader = RBS::EnvironmentLoader.new.tap { _1.add(path: Pathname(ARGV[0])) }
      builder = RBS::DefinitionBuilder.new(env: RBS::Environment.from_loader(loader).resolve_type_names)
      name = RBS::TypeName.new(namespace: RBS::Namespace.root, name: :HoldfastSession)
      puts builder.build_singleton(name).methods.keys
    RUBY
    assert_empty Holdfast::Sessions::Helpers.public_instance_methods.map(&:to_s) - output.split
  end

  # Increments a counter in another process, and returns the session's id.
  def count_with(driver, id)
    output, status = Open3.capture2('ruby', '-rrack', '-rrack/mock', '-r', driver, '-e', <<~RUBY, id.to_s)
      # The released driver reads only RESP2, which is not the default of redis-rb 6.
      resp2 = Module.new { def initialize(options) = super({ **options, protocol: 2 }) }
      Redis.prepend(resp2) if Redis::VERSION.to_i > 5
      page = ->(env) { [200, {}, [(env['rack.session']['n'] = env['rack.session']['n'].to_i + 1) && env['rack.session'].id.to_s]] }
      app = HoldfastSession.new(page, socket: ENV['APP_URL'], key: 'sid', session_namespace: '-', user_key: false)
      print Rack::MockRequest.new(app).get('/', 'HTTP_COOKIE' => "sid=\#{ARGV[0]}").body
    RUBY
    assert_predicate status, :success?
    output
  end

  def test_sessions_pass_between_the_gem_and_the_released_single_file_driver
    source = `git -C '#{PROJECT}' show a90a3d1:config/frameworks/drivers/holdfast_rack.rb 2>/dev/null`
    skip 'this checkout has no Git history' if source.empty?
    Dir.mktmpdir do |directory|
      File.write(driver = "#{directory}/released.rb", source)
      browser = Visitor.new(app, count_with(driver, unique))
      browser.visit { |session| session['n'] += 1 }
      assert_equal [browser.id, { 'n' => 3 }], [count_with(driver, browser.id), browser.data]
    end
  end
end
