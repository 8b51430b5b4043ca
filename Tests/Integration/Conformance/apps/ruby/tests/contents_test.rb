# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'support'
require 'active_support/core_ext/string/output_safety'

# The conversion between an app's data and its stored form, against Active Support's `as_json`.
class ContentsTest < Minitest::Test
  include Support

  Sessions = Holdfast::Sessions
  KEYS = ['a', :a, 'b', :b, 7, '7', 'é', :é].freeze
  Point = Struct.new(:x)
  Tagged = Class.new(Hash) { def as_json(*) = { tag: 1 } }
  LEAVES = [1, 1.0, 2**70, Float::NAN, nil, true, 'é', :name, '<b>'.html_safe, Time.utc(2020), Point.new({ a: 1 }),
            Tagged.new, { a: 1 }.with_indifferent_access].freeze

  def value(random, depth = 0)
    kind = depth > 3 ? 0 : random.rand(5)
    return LEAVES.sample(random:) if kind.zero?

    elements = Array.new(random.rand(4)) { value(random, depth + 1) }
    kind > 2 ? elements.to_h { [KEYS.sample(random:), _1] } : [elements, elements.to_set][kind - 1]
  end

  # What the next request must see.
  def expected(value)
    if value.instance_of?(Hash)
      value.to_h { |key, element| [key.to_s, [key, expected(element)]] }.values.to_h
    elsif value.is_a?(Array) || value.is_a?(Set)
      value.map { expected(_1) }
    else
      JSON.parse(JSON.generate([value.as_json])).first
    end
  end

  def test_data_keeps_its_values_key_types_and_order
    1000.times do |seed|
      random = Random.new(seed)
      data = { 'first' => value(random), 'second' => value(random) }
      contents = Sessions::Contents.new(data, {})
      restored = Sessions::KeyTypes.decode(JSON.parse(contents.text), {})
      assert_equal JSON.parse(JSON.generate(data.as_json)), contents.data, "seed #{seed}"
      assert_equal expected(data).inspect, restored.inspect, "seed #{seed}"
      assert_equal contents.text, Sessions::Contents.new(restored, {}).text, "seed #{seed}"
    end
  end

  def test_reads_the_key_types_that_version_two_stored
    stored = JSON.parse('{"cart":{"items":[{"7":"é","note":1}]},"holdfast.keys.cart":"813205e0:si-"}')
    expected = { 'cart' => { items: [{ 7 => 'é', 'note' => 1 }] } }
    assert_equal expected.inspect, Sessions::KeyTypes.decode(stored, {}).inspect
  end

  def test_every_change_in_place_is_stored
    changes = [->(cart) { cart['a'] << 'x' }, ->(cart) { cart['b'].first['c'] = 1.0 },
               ->(cart) { cart['a'] = cart.delete('a') }]
    [nil, true, false].product(changes).each do |indifferent_keys, change|
      browser = visitor(indifferent_keys:)
      browser.visit { |session| session['cart'] = { 'a' => +'text', 'b' => [{ 'c' => 1 }] } }
      changed = browser.visit { |session| session['cart'].tap(&change).inspect }.value
      assert_equal changed, browser.data['cart'].inspect
    end
  end

  def test_a_hash_may_have_an_attribute_named_method
    payment = Class.new(Hash) { def method = self['method'] }['method' => 'card']
    assert_equal({ 'method' => 'card' }, Sessions::JSONForm.of(payment))
  end

  def test_as_json_may_return_an_instance_of_its_own_class
    [{ 'a' => 1 }, [1], 'a'].each do |plain|
      value = Class.new(plain.class) { def as_json(*) = dup }.new.replace(plain)
      assert_equal plain, Sessions::JSONForm.of(value)
    end
  end

  def test_user_from_cannot_change_the_session
    name = unique
    browser = visitor(user_from: ->(data) { data['login']&.shift&.tap(&:upcase!) })
    browser.visit { |session| session['login'] = [name.dup, 'salt'] }
    assert_equal [name, 'salt'], browser.data['login']
    browser.visit { |session| session['count'] = 1 }
    assert_equal [[name, 'salt'], 1], browser.data.values_at('login', 'count')
  end

  def test_a_read_parses_and_generates_the_session_once
    browser = logged_in(unique)
    calls = []
    trace = TracePoint.new(:call) { calls << _1.method_id if _1.self == JSON }
    trace.enable(target_thread: Thread.current) { browser.data }
    assert_equal %i[parse generate], calls.select { %i[parse generate].include?(_1) }
  end
end
