# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

class ApplicationController < ActionController::Base
end
