# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'lib/holdfast/sessions/version'

Gem::Specification.new do |spec|
  spec.name = 'holdfast-sessions'
  spec.version = Holdfast::Sessions::VERSION
  spec.summary = 'Rack and Rails sessions for Holdfast, with device lists, logout everywhere and safe concurrency'
  spec.authors = ['The Holdfast project']
  spec.license = 'Apache-2.0'
  spec.required_ruby_version = '>= 3.1'
  spec.files = Dir.glob(%w[lib/**/*.rb sig/*.rbs README.md LICENSE], base: __dir__)

  # Rack 3 apps also need rack-session. Rack 2 includes its classes.
  spec.add_dependency 'rack', '>= 2.2', '< 4'
  spec.add_dependency 'redis', '>= 4.0', '< 7'
end
