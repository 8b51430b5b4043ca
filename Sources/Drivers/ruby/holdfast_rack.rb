# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Loads the gem from this directory, without RubyGems.
require_relative 'lib/holdfast/sessions'
