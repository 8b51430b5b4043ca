# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require 'tmpdir'
require_relative 'support'
require_relative 'operations'
require 'redis-rack'
require 'action_dispatch/middleware/session/redis_store'

# Runs seeded sequences on redis-rack, on the gem and on its previous release, and compares every result.
class RackDifferentialTest < Minitest::Test
  include Support

  PROJECT = ENV.fetch('HOLDFAST_PROJECT')
  PREVIOUS_RELEASE = '1b633de5'
  SEEDS = 1..(ENV['HOLDFAST_LONG'] == '1' ? 25 : 5)
  REDIS_INTERNALS = %i[generate_unique_sid mutex threadsafe? with with_lock].freeze

  # The release gets other constants and env keys, so that both versions can run in one process.
  def load_previous_release
    archive, status = Open3.capture2('git', '-C', PROJECT, 'archive', "#{PREVIOUS_RELEASE}:Sources/Drivers/ruby/lib")
    skip 'this checkout has no Git history' unless status.success?
    Dir.mktmpdir do |directory|
      Open3.capture2('tar', '-xC', directory, stdin_data: archive)
      Dir["#{directory}/**/*.rb"].each do |file|
        File.write(file, File.read(file).gsub('Holdfast', 'Previous').gsub(/holdfast(?=[._]session)/, 'previous'))
      end
      require "#{directory}/holdfast/sessions"
    end
  end

  def stock_class = Rack::Session::Redis

  def store(type, **options)
    type.new(Warden::Manager.new(PAGE), { key: 'sid', same_site: :lax, expire_after: 600, **options })
  end

  def stock = @stock ||= store(stock_class, threadsafe: false, redis_server: { path: ENV.fetch('APP_URL') })

  def current
    @current ||= store(store_class, url: ENV.fetch('APP_URL'), session_namespace: '-', logger: Logger.new(log))
  end

  def previous
    load_previous_release unless defined?(PreviousSession)
    @previous ||= store(Object.const_get(store_class.name.sub('Holdfast', 'Previous')), url: ENV.fetch('APP_URL'))
  end

  # Returns requests of two browsers, as [browser, steps].
  def sequence(seed, extra: [], without: [])
    random = Random.new(seed)
    pools = [Operations::OPENING + extra + ([nil] * 8), *[Operations::COMMON + (extra * 6)] * 4].map { _1 - without }
    Array.new(extra.empty? ? 40 : 15) do
      steps = pools.first(random.rand(1..5)).map do |names|
        [names, Operations::KEYS, Operations::VALUES, %i[user admin]].map { _1.sample(random:) }
      end
      [random.rand(2), steps.select(&:first)]
    end
  end

  # Returns [step, result] for each step, and for a read after each request. The stores serve the requests in turn.
  def trace(requests, *stores)
    ids = []
    requests.zip(stores.cycle).flat_map do |(number, steps), store|
      browser = Visitor.new(ActionDispatch::Cookies.new(store), ids[number])
      results = serve(browser, steps) { |env| Operations.new(env, store, ids[1 - number]) }
      ids[number] = browser.id
      [*steps, [:status]].zip(results) << [[:stored, number], browser.copy.data]
    end
  end

  def serve(browser, steps)
    results = []
    response = browser.visit { |_, env| steps.each { |step| results << yield(env).run(*step) } }
    results << response.status
  rescue Operations::Failure, NoMethodError => e
    results << e.class
  end

  def mismatches(expected, actual) = expected.each_index.reject { expected[_1].eql?(actual[_1]) }

  def assert_same_at(indexes, expected, actual, what)
    index = (mismatches(expected, actual) & indexes.to_a).first
    assert_nil index, -> { "#{what}: got #{actual[index]} at the end of\n#{expected[..index].last(14)}" }
  end

  def test_a_mounted_app_with_its_own_cookie_keeps_a_copied_login_after_the_outer_logout
    options = { key: 'mounted', url: url = ENV.fetch('APP_URL'), redis_server: { path: url }, logger: Logger.new(log) }
    { stock => Rack::Session::Redis, current => HoldfastSession, previous => PreviousSession }.each do |outer, type|
      mounted = store(type, session_namespace: '-', **options)
      browser = log_in(Visitor.new(ActionDispatch::Cookies.new(outer)), default: user = unique)
      copy = nil
      browser.visit { |_, env| mounted.call(env.merge('test.page' => ->(inner) { (copy = inner)['b'] = 2 })) }
      browser.visit { |_, env| env['warden'].then { _1.user && _1.logout } }
      data = Visitor.new(mounted).visit('HTTP_COOKIE' => "mounted=#{copy.id}", &:to_hash).value
      assert_equal [nil, user], [browser.user, data['warden.user.default.key']], outer.class.name
    end
  end

  def test_sequences_match_the_stock_store
    exercised = SEEDS.flat_map do |seed|
      expected = trace(sequence(seed), stock)
      assert_same_at(expected.each_index, expected, trace(sequence(seed), current), "seed #{seed}")
      expected.map { |(name), _| name }
    end
    assert_empty Operations::COMMON + Operations::OPENING - exercised
  end

  def test_requests_can_alternate_with_the_previous_release
    SEEDS.each do |seed|
      # The previous release gets these wrong by itself.
      requests = sequence(seed, without: %i[null_session reading_sub_request write_other delete_other])
      expected = trace(requests, stock)
      assert_same_at(expected.each_index, expected, trace(requests, previous, current), "seed #{seed}")
    end
  end

  def test_each_listed_difference_occurs_and_none_is_a_regression
    seen = Operations::DIFFERING.select { |_, extra| SEEDS.map { |seed| differs?(seed, extra) }.any? }.keys
    listed = File.read("#{PROJECT}/Sources/Drivers/DIFFERENCES.md", encoding: 'UTF-8')
    assert_equal listed.scan(/^\| Rack, Rails \| `(\w+)`/).flatten.sort, [*seen, 'redis_internals'].sort
  end

  def differs?(seed, extra)
    # The previous release deletes the wrong session, which can cancel out a difference.
    requests = sequence(seed, extra:, without: [:delete_other])
    expected, actual, released = [stock, current, previous].map { trace(requests, _1) }
    first_cause = expected.index { |(name), _| extra.include?(name) } || expected.size
    assert_same_at(0...first_cause, expected, actual, "seed #{seed}, before #{extra}")
    matched = expected.each_index.to_a - mismatches(expected, released)
    assert_same_at(matched, expected, actual, "seed #{seed}, regression with #{extra}")
    mismatches(expected, actual).any?
  end

  def test_the_whole_public_interface_is_covered
    session = Visitor.new(ActionDispatch::Cookies.new(stock)).visit(&:itself).value
    covered = Operations::COMMON + Operations::INDIRECT
    assert_empty session.public_methods - Object.instance_methods - Enumerable.instance_methods - covered
    assert_equal REDIS_INTERNALS, (stock.public_methods - current.public_methods).sort
  end
end

# The same with redis-actionpack and Rails' session object.
class RailsDifferentialTest < RackDifferentialTest
  def store_class = HoldfastRailsSession

  def stock_class = ActionDispatch::Session::RedisStore
end
