# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require_relative 'config/application'

run Shop.initialize!
