# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Rack middleware for Holdfast's native sessions. It takes Rack's cookie options and those in README.md.
#
#     use HoldfastSession, url: '/run/holdfast/holdfast.sock', session_namespace: 'shop', user_key: 'user_id'
class HoldfastSession < Rack::Session::Abstract::PersistedSecure
  extend Holdfast::Sessions::Helpers

  # The maximum attempts of a login or an id rotation that conflicts with other writes.
  MERGES_MAX = 200
  RETRY_AFTER_SECONDS = 2
  ERROR_HEADERS = { 'content-type' => 'text/plain', 'cache-control' => 'no-store' }.freeze
  private_constant :ERROR_HEADERS

  # Rack does not tell a store about `clear`, after which apps expect a new id.
  module ClearRevokesId
    def clear
      Holdfast::Sessions::Visit.of(@req.env)&.log_out
      super
    end
  end
  private_constant :ClearRevokesId

  def initialize(app, options = {})
    @client = Holdfast::Sessions::Client.new(Holdfast::Sessions::Settings.new(options))
    @client.settings.require_known_logins
    Holdfast::Sessions::Helpers.client = @client
    @has_same_site = options.key?(:same_site)
    # Rack's default for `secure` is false, which would look like the app's choice.
    super(app, { secure: nil, **options.except(*Holdfast::Sessions::Settings::OPTIONS.keys) })
  end

  def context(env, app = @app)
    Holdfast::Sessions::WardenSupport.install
    Holdfast::Sessions::Subscription.resume
    nesting = Holdfast::Sessions::Nesting.new(env, @client.settings)
    nesting.isolate { serve(make_request(env), app, nesting) }
  end

  # The interface that Rack calls.

  # Looks up any session, such as another device's, without extending it.
  def find_session(request, session_id)
    data = lookup(request).data(public_id(session_id)) if session_id
    data ? [session_id, data] : [generate_sid, {}]
  end

  def write_session(request, session_id, data, _options)
    return lookup(request).write(public_id(session_id), data) && session_id unless own?(request, session_id)

    visit_of(request).save
    visit_of(request).id
  end

  def delete_session(request, session_id, options)
    return delete_by_id(session_id, options) unless own?(request, session_id)

    visit_of(request).log_out
    visit_of(request).id unless options[:drop]
  end

  def commit_session(request, response)
    visit = visit_of(request)
    return visit.abandon if visit.disabled?

    options = request.get_header('rack.session').options
    return visit.log_out if options[:drop]

    # Rack renews an id by deleting the session and writing another, which would undo a concurrent revocation.
    visit.save if options[:renew]
    super
  end

  # The cookie of a fallback store can be a whole session, which must not appear as `session.id`.
  def extract_session_id(request)
    cookie = super
    visit = visit_of(request)
    return cookie unless cookie && visit && @client.settings.fallback && cookie.public_id.to_s.b.match?(/[^\h]/)

    visit.load(cookie.public_id)
    visit.id
  end

  private

  def visit_of(request) = request&.get_header(Holdfast::Sessions::Visit::KEY)

  def own?(request, session_id) = visit_of(request)&.own_id?(public_id(session_id))

  def public_id(session_id) = session_id.respond_to?(:public_id) ? session_id.public_id : session_id

  # Apps often pass nil as the request even while they serve one.
  def lookup(request)
    env = Holdfast::Sessions::CurrentRequest.env
    Holdfast::Sessions::Lookup.new(@client, request || (make_request(env) if env))
  end

  def load_session(request)
    visit = visit_of(request) or return super
    data = visit.load(current_session_id(request)&.public_id)
    [visit.id, data]
  end

  def delete_by_id(session_id, options)
    @client.destroy(public_id(session_id))
    generate_sid unless options[:drop]
  end

  def serve(request, app, nesting)
    lifetime = (default_options[:max_age] || default_options[:expire_after])&.to_i
    visit = Holdfast::Sessions::Visit.new(@client, request, lifetime, nesting) { generate_sid.public_id }
    request.set_header(Holdfast::Sessions::Visit::KEY, visit)
    Holdfast::Sessions::CurrentRequest.during(visit) { respond(request, app, visit, nesting) }
  ensure
    visit&.finish
  end

  def respond(request, app, visit, nesting)
    prepare_session(request)
    visit.start
    nesting.note_inherited_data
    request.get_header('rack.session').extend(ClearRevokesId)
    status, headers, body = app.call(request.env)
    visit.note_response
    error = visit.outage || visit.rejection
    raise error if error && status == 500

    response = Rack::Response::Raw.new(status, headers)
    nesting.commit { commit_session(request, response) }
    delete_remember_cookies(request, response) if visit.logged_out?
    Holdfast::Sessions::CacheControl.make_private(headers) if error
    [status, headers, body]
  rescue StandardError => e
    body.close if body.respond_to?(:close)
    # Rails wraps an error that a template raises.
    return unavailable(request, visit) if [e, e.cause].any?(Holdfast::Sessions::UnavailableError)

    visit.abandon
    e.is_a?(Holdfast::Sessions::SessionLimitError) ? rejected(request, e) : raise
  end

  def rejected(request, _error)
    Rack::Response.new(request.head? ? [] : ["Too many sessions\n"], 409, ERROR_HEADERS.dup).finish
  end

  def unavailable(request, visit)
    response = Rack::Response.new(request.head? ? [] : ["Service Unavailable\n"], 503,
                                  ERROR_HEADERS.merge('retry-after' => RETRY_AFTER_SECONDS.to_s))
    set_cookie(request, response, cookie_after_failure(request, response, visit)) if visit.new_id?
    response.finish
  end

  def cookie_after_failure(request, response, visit)
    options = request.get_header('rack.session').options.to_hash
    lifetime = options[:max_age] || options[:expire_after]
    same_site = @same_site.respond_to?(:call) ? @same_site.call(request, response) : @same_site
    { value: visit.id.cookie_value, expires: (Time.now + lifetime if lifetime), same_site: }.merge(options)
  end

  def delete_remember_cookies(request, response)
    @client.settings[:remember_cookies].each do |cookie|
      options = { path: '/' }.merge(cookie.is_a?(Hash) ? cookie : { name: cookie })
      delete_cookie(request, response, options[:name].to_s, options.except(:name))
      Holdfast::Sessions::CacheControl.make_private(response.headers)
    end
  end

  def delete_cookie(_request, response, name, options) = response.delete_cookie(name, options)

  def set_cookie(request, response, cookie)
    return unless (cookie[:expires] || request.cookies[key] != cookie[:value]) && visit_of(request).sends_cookie?

    cookie[:secure] = https?(request) if cookie[:secure].nil?
    cookie[:same_site] = default_same_site(request) if cookie[:same_site].nil? && !@has_same_site
    add_cookie(request, response, cookie)
    Holdfast::Sessions::CacheControl.make_private(response.headers)
  end

  def add_cookie(_request, response, cookie) = response.set_cookie(key, cookie)

  # A forged header can only make the sender's own cookie stricter.
  def https?(request) = request.ssl? || request.get_header('HTTP_X_FORWARDED_PROTO').to_s.match?(/\Ahttps\b/i)

  def default_same_site(_request) = :lax
end
