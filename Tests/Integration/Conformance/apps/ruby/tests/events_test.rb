# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'

# `on_revocation` and `watch`, with the daemon.
class EventsTest < Minitest::Test
  include Support

  def url = ENV.fetch('APP_URL')

  def app(**options) = super(url:, **options)

  def setup
    app
    @ended = []
    @events = []
    @registrations = [HoldfastSession.on_revocation { @events << _1 }]
    flush_events
  end

  def teardown = @registrations.each(&:cancel)

  # Returns once the subscription is running and has delivered the earlier events.
  def flush_events
    user = unique
    wait_until { HoldfastSession.logout_everywhere(user) && @events.any? { _1.user == user } }
  end

  # Returns once the reads that events have asked for are done, because they run in order.
  def flush_reads
    2.times do
      has_ended = false
      HoldfastSession.watch(unique) { has_ended = true }
      wait_until { has_ended }
    end
  end

  def watch(browser, name)
    @registrations << browser.visit { |_, env| HoldfastSession.watch(env) { @ended << name } }.value
    flush_reads
    @registrations.last
  end

  def test_events_name_handles_and_users_and_survive_a_failing_callback
    @registrations << HoldfastSession.on_revocation { raise 'failure' }
    browser, = Array.new(2) { logged_in(@user ||= "é#{unique}") }
    devices = browser.visit { |_, env| HoldfastSession.devices(@user, current: env) }.value
    other, own = devices.sort_by { _1[:current] ? 1 : 0 }.map { _1[:handle] }
    HoldfastSession.revoke(@user, other)
    browser.visit { |_, env| HoldfastSession.logout_others(env) }
    expected = [['session', other, 'killed', nil, nil], ['user', nil, nil, @user, own]]
    wait_until { (expected - @events.map(&:to_a)).empty? }
    refute_includes @events.inspect, browser.id
  end

  def test_a_watch_calls_back_once_for_each_way_in_which_a_session_ends
    endings = {
      logout: ->(browser, _) { browser.visit(&:clear) },
      rotation: ->(browser, _) { browser.visit { |session| session.options[:renew] = true } },
      grace: ->(browser, _) { HoldfastSession.ask('SESSION.REGENERATE', browser.id, *%w[GRACE 30000 IP 127.0.0.1]) },
      device: ->(_, user) { HoldfastSession.revoke(user, HoldfastSession.devices(user).first[:handle]) },
      everywhere: ->(_, user) { HoldfastSession.logout_everywhere(user) },
      linked: ->(_, user) { HoldfastSession.logout_everywhere("admin:#{user}") },
      scope: ->(browser, _) { browser.visit { |_, env| env['warden'].logout(:admin) } }
    }
    endings.each do |name, ending|
      browser = log_in(visitor(bind: :enforce), user: user = unique, admin: user)
      watch(browser, name)
      refute_includes @ended, name
      ending.call(browser, user)
      wait_until { @ended.include?(name) }
    end
    assert_equal endings.keys, @ended
  end

  def test_a_spared_session_and_a_canceled_watch_get_no_callback
    user = unique
    kept, canceled, other = Array.new(3) { logged_in(user) }
    watch(kept, :kept)
    watch(canceled, :canceled).cancel
    watch(other, :other)
    kept.visit { |_, env| HoldfastSession.logout_others(env) }
    wait_until { @ended.any? }
    flush_reads
    assert_equal [:other], @ended
  end

  def test_a_forked_process_resumes_the_callbacks_but_not_the_watches
    watch(logged_in(user = unique), :parent)
    child = fork do
      visitor.data
      flush_events
      HoldfastSession.logout_everywhere(user)
      flush_events
      flush_reads
      exit!(@ended.empty?)
    ensure
      exit!(false)
    end
    assert_predicate Process.wait2(child).last, :success?
  end
end

# The same tests with the in-memory backend.
class MemoryEventsTest < EventsTest
  def url = 'memory://'
end

# The subscription has its own connection, with its own options.
class TcpEventsTest < Minitest::Test
  include Support

  def test_events_arrive_over_tcp_with_a_password
    app(url: ENV.fetch('APP_PASSWORD_URL'))
    user = unique
    users = []
    registration = HoldfastSession.on_revocation { users << _1.user }
    wait_until { HoldfastSession.logout_everywhere(user) && users.include?(user) }
    assert_empty log.string
  ensure
    registration&.cancel
  end
end

# Races, lost connections and outages, with a scripted connection.
class SubscriptionTest < Minitest::Test
  include Support

  # Serves each id in `live` as a session whose handle and user are that id.
  class Backend
    attr_reader :live, :reads, :messages
    attr_accessor :after_read

    def initialize
      @live = []
      @reads = []
      @messages = Queue.new
    end

    def call((_, id))
      is_live = live.include?(id)
      reads << id
      after_read&.call(id)
      is_live ? ['{}', 1, id, *[nil] * 8, id] : raise(Redis::CommandError, 'NOSESSION unknown')
    end

    def subscribe
      yield nil
      loop { (text = messages.pop) == :lost ? raise(Redis::ConnectionError) : yield(text) }
    end
  end

  def setup
    @backend = Backend.new
    settings = Holdfast::Sessions::Settings.new(session_namespace: '-', logger: Logger.new(log))
    @client = Holdfast::Sessions::Client.new(settings, @backend)
    @ended = []
    @events = []
    @subscription = Holdfast::Sessions::Subscription.new(@client)
    @subscription.on_revocation(->(event) { @events << event.type })
    wait_until { @events == ['missed'] }
  end

  def watch(id)
    @backend.live << id
    @subscription.watch(Holdfast::Sessions::Watch.new(@client, [id], -> { @ended << id }))
    wait_until { @backend.reads.include?(id) }
  end

  def publish(text)
    count = @events.size
    @backend.messages << text
    wait_until { @events.size > count }
  end

  def revoke(id) = @backend.live.delete(id) && publish(JSON.generate(type: 'session', handle: id))

  def test_an_event_during_the_first_read_is_not_lost
    @backend.after_read = ->(id) { revoke(id) }
    watch('a')
    wait_until { @ended.any? }
    assert_equal ['a'], @ended
  end

  def test_an_event_costs_no_read_of_other_sessions
    %w[a b].each { watch(_1) }
    publish('{"type":"user","user":"c"}')
    revoke('b')
    wait_until { @ended.any? }
    assert_equal [['b'], 1], [@ended, @backend.reads.count('a')]
  end

  def test_everything_is_read_after_a_gap_an_unknown_message_or_a_lost_connection
    [nil, '{"type":"new"}', '{"type":"session"}', "\xFF", :lost, '{"type":"all"}'].each do |text|
      watch(id = unique)
      @backend.live.clear
      publish(text)
      wait_until { @ended.include?(id) }
    end
    assert_equal [*['missed'] * 6, 'all'], @events
  end

  def test_an_outage_postpones_the_callback
    Holdfast::Sessions::Watches.stub(:retry_seconds, 0.01) do
      @backend.after_read = ->(_) { raise Redis::CommandError, 'NOMASTER x' }
      watch('a')
      @backend.live.clear
      wait_until { @backend.reads.size > 3 }
      assert_empty @ended
      @backend.after_read = nil
      wait_until { @ended.any? }
    end
  end

  def test_the_periodic_read_needs_no_event
    Holdfast::Sessions::Watches.stub(:interval_seconds, 0.05) do
      @backend.live << 'a'
      Holdfast::Sessions::Watches.new.add(Holdfast::Sessions::Watch.new(@client, ['a'], -> { @ended << 'a' }))
      wait_until { @backend.reads.any? }
      @backend.live.clear
      wait_until { @ended.any? }
    end
    assert_equal ['a'], @ended
  end

  def test_a_failing_callback_is_logged_without_its_message
    @subscription.on_revocation(->(_) { raise IOError, 'secret' })
    2.times { publish(nil) }
    assert_includes log.string, 'callback raised IOError'
    refute_includes log.string, 'secret'
  end
end
