# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'json'
require 'rack'
require 'rack/session/abstract/id'
require 'redis'

require_relative 'sessions/version'
require_relative 'sessions/errors'
require_relative 'sessions/settings'
require_relative 'sessions/payload'
require_relative 'sessions/connection'
require_relative 'sessions/memory_backend'
require_relative 'sessions/client'
require_relative 'sessions/migration'
require_relative 'sessions/warden_support'
require_relative 'sessions/origin'
require_relative 'sessions/user_names'
require_relative 'sessions/lock'
require_relative 'sessions/superseded'
require_relative 'sessions/record'
require_relative 'sessions/linked_logins'
require_relative 'sessions/visit'
require_relative 'sessions/helpers'
require_relative 'sessions/rack_store'
require_relative 'sessions/rails_store' if defined?(ActionDispatch)
require_relative 'sessions/railtie' if defined?(Rails::Railtie)
