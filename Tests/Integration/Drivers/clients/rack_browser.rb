# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# One visitor: keeps the cookie.
class Browser
  attr_reader :id, :is_given_cookie

  def initialize(app, id = nil)
    @app = app
    @id = id
  end

  def get(path)
    answer = Rack::MockRequest.new(@app).get(path, 'HTTP_COOKIE' => @id ? "rack.session=#{@id}" : '')
    cookie = answer.cookie('rack.session')
    @is_given_cookie = !cookie.nil?
    @id = cookie.value.first if cookie
    answer.body
  end

  # Redis does not get to see the id itself.
  def key
    Rack::Session::SessionId.new(@id).private_id
  end
end
