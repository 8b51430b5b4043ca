# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    VERSION = '1.2.1'
  end
end
