# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require 'yaml'
require_relative 'support'

# What an app gets back for the values that it stores.
class RackValuesTest < Minitest::Test
  include Support

  # The same name is a symbol in one hash and a string in another, as in Redmine's issue query.
  QUERY = { project_id: 1, filters: { 'project_id' => { operator: '=', values: ['1'] } },
            rows: [{ 7 => 1, '8' => 2 }, { 'é' => { -1 => nil, é: {} } }] }.freeze

  def storing(data, **options) = visitor(**options).tap { _1.visit { |session| session.update(data) } }

  def stored_text(browser) = HoldfastSession.ask('SESSION.GET', browser.id).first

  def with_text(text) = Visitor.new(app, HoldfastSession.ask('SESSION.CREATE', text).first)

  # Runs the second page while the first request is between its read and its save.
  def overlapping(browser, first, second)
    browser.visit do |session|
      session.options[:lock] = false
      first.call(session)
      Thread.new { browser.copy.visit(&second) }.join
    end
  end

  def test_nested_keys_keep_their_types_by_default
    [{}, { url: 'memory://' }].each do |options|
      browser = log_in(storing({ query: QUERY }, **options), user: unique)
      assert_equal({ 'query' => QUERY }, browser.data.except('warden.user.user.key'))
    end
  end

  # Active Record assigns a serialized column through YAML, and refuses subclasses of Hash.
  def test_a_nested_hash_survives_yaml_and_marshal
    query = storing({ query: QUERY }).data['query']
    assert_equal QUERY, YAML.safe_load(YAML.dump(query), permitted_classes: [Symbol])
    assert_equal QUERY, Marshal.load(Marshal.dump(query))
  end

  def test_an_app_that_expects_json_still_finds_its_keys
    browser = storing({ cart: { items: [{ sku: 'a' }], 42 => 2 } })
    browser.visit { |session| session[:cart]['42'] += session[:cart].deep_dup.dig('items', 0, 'sku').size }
    assert_equal({ items: [{ sku: 'a' }], 42 => 3 }, browser.data['cart'])
  end

  def test_keys_are_only_strings_if_the_app_has_chosen_that
    browser = storing({ cart: { sku: 1 } }, indifferent_keys: false)
    assert_equal ['{"cart":{"sku":1}}', nil], [stored_text(browser), browser.data['cart'][:sku]]
  end

  def test_an_app_that_has_chosen_indifferent_keys_gets_strings
    filter = storing({ filter: { status: 'open' } }, indifferent_keys: true).data['filter']
    assert_equal [%w[status], 'open'], [filter.keys, filter[:status]]
  end

  def test_symbols_find_the_keys_that_an_earlier_release_stored
    assert_equal 7, with_text('{"order":{"items":[7]}}').data['order'][:items][0]
  end

  def test_a_value_that_an_earlier_release_changed_gets_no_outdated_types
    data = JSON.parse(stored_text(storing({ cart: { sku: 1 } })))
    assert_equal({ 'sku' => 1 }, data['cart'])
    browser = with_text(text = JSON.generate(data.merge('cart' => { 'name' => 2 })))
    assert_equal [{ 'cart' => { 'name' => 2 } }, text], [browser.data, stored_text(browser)]
  end

  def test_a_read_writes_nothing
    browser = storing({ query: QUERY })
    assert_equal 200, failing('SESSION.SET') { browser.visit(&:to_hash) }.status
  end

  def test_parallel_changes_keep_the_types_of_the_values_that_win
    [{}, { url: 'memory://' }].each do |options|
      browser = storing({ seen: { page: 1 } }, last_write_wins: ['seen'], **options)
      result = overlapping(browser, ->(session) { session.update(a: { x: 1 }, seen: { page: 2 }) },
                           ->(session) { session.update(b: { 1 => 2 }, seen: { 5 => 1, 'c' => 1 }) })
      assert_equal [200, { 'a' => { x: 1 }, 'b' => { 1 => 2 }, 'seen' => { page: 2 } }], [result.status, browser.data]
    end
  end

  def test_parallel_timestamps_under_a_symbol_do_not_conflict
    browser = storing({ seen: { at: now = Time.now.to_i } })
    pages = [1, 2].map { |seconds| ->(session) { session[:seen] = { at: now + seconds } } }
    assert_equal [200, [:at]], [overlapping(browser, *pages).status, browser.data['seen'].keys]
  end

  def test_lookups_and_adopted_sessions_keep_the_types
    browser = Visitor.new(app(fallback: ->(*) { { data: { query: QUERY } } }, since: Date.today), unique)
    assert_equal({ 'query' => QUERY }, browser.data)
    store = store_class.new(nil, session_namespace: '-', url: ENV.fetch('APP_URL'))
    store.write_session(nil, browser.id, store.find_session(nil, browser.id).last.merge('b' => { c: 1 }), {})
    assert_equal({ 'query' => QUERY, 'b' => { c: 1 } }, browser.data)
  end

  # json 3 refuses what these three tests store.
  def test_the_later_of_two_spellings_of_a_key_is_stored
    assert_equal({ 'theme' => 'dark' }, storing({ prefs: { theme: 'light', 'theme' => 'dark' } }).data['prefs'])
    script = "print Holdfast::Sessions::Contents.new({ a: { b: 1, 'b' => 2 } }, {}).text"
    assert_equal '{"a":{"b":2}}', Open3.capture2(RbConfig.ruby, '-rholdfast/sessions', '-e', script).first
  end

  def test_text_is_stored_whatever_its_encoding
    texts = ['Zoë'.b, 'Zoë'.encode('ISO-8859-1'), 'Zoë'.encode('UTF-16LE')]
    assert_equal [{ 'Zoë' => 'Zoë' }] * 3, storing({ names: texts.map { { _1 => _1 } } }).data['names']
  end

  def test_a_stored_session_with_a_duplicate_key_stays_usable
    browser = with_text('{"prefs":{"theme":"light","theme":"dark"}}')
    browser.visit do |session|
      session.options[:renew] = session['a'] = true
      HoldfastSession.ask('SESSION.SET', browser.id, '{"prefs":{"theme":"light","theme":"dark"},"b":1}')
    end
    assert_equal({ 'prefs' => { 'theme' => 'dark' }, 'a' => true, 'b' => 1 }, browser.data)
  end

  def test_a_value_that_json_cannot_hold_is_reported_with_its_key_and_the_fix
    ["secret\xFF".b, "secret\xFF", { "secret\xFF".b => 1 }, 101.times.reduce([]) { |list, _| [list] }].each do |value|
      error = assert_raises(JSON::GeneratorError) { storing({ a: 1, nonce: value }) }
      assert_match(/session key "nonce".*Base64/, error.message)
      refute_includes error.full_message.b, 'secret'
    end
  end
end

# The same with Rails' session object.
class RailsValuesTest < RackValuesTest
  def store_class = HoldfastRailsSession
end

# Values without Active Support, which would convert them.
class PlainValuesTest < Minitest::Test
  def test_an_object_is_not_stored_as_its_address
    output, = Open3.capture2(RbConfig.ruby, '-rholdfast/sessions', '-e', <<~RUBY)
      custom = Class.new { def to_json(*) = '1' }.new
      [Object.new, Float::NAN, [custom, Date.new(2020), 1r, :a]].each do |value|
        puts Holdfast::Sessions::Contents.new({ 'cart' => value }, {}).text
      rescue JSON::GeneratorError => e
        puts e.message[/key "cart"/]
      end
    RUBY
    assert_equal ['key "cart"', 'key "cart"', '{"cart":[1,"2020-01-01","1/1","a"]}'], output.lines(chomp: true)
  end
end
