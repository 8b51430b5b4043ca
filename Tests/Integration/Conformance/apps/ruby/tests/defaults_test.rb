# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'open3'
require_relative 'support'

# What the middleware guarantees with only its required settings.
class RackDefaultsTest < Minitest::Test
  include Support

  # Runs code in a process that has loaded only the gem, and returns its output.
  def run_alone(code) = Open3.capture2e('ruby', '-rholdfast/sessions', '-e', code).first

  def test_a_namespace_is_required
    [ENV.fetch('APP_URL'), 'memory://'].product([nil, '', false]) do |url, session_namespace|
      error = assert_raises(ArgumentError) { app(url:, session_namespace:) }
      assert_match(/session_namespace.*"shop".*"-"/, error.message)
    end
    assert_includes run_alone('HoldfastSession.socket'), 'set the option session_namespace'
  end
end

# The same with Rails' session object and cookie jar.
class RailsDefaultsTest < RackDefaultsTest
  def store_class = HoldfastRailsSession
end
