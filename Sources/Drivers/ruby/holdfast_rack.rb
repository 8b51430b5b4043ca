# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# Rack's sessions (Sinatra, Hanami, Roda, Rails) as Holdfast's own, with redis-rb.
#
#     require_relative "holdfast_rack"
#     use HoldfastSession, socket: "/run/holdfast/holdfast.sock", secure: true, same_site: :lax
#
#     Rails: config.session_store HoldfastRailsSession, socket: "/run/holdfast/holdfast.sock"
#
#     HoldfastSession.login(env, "ann")     # when the password was right: the session gets another id
#     env["rack.session"].destroy           # logout
#     HoldfastSession.devices("ann")        # the user's sessions; .end("ann", handle) ends one
#     HoldfastSession.log_out_everywhere("ann", but: env)
#
# Devise and Warden log users in by themselves. This tells whose the session is:
#
#     Warden::Manager.after_set_user(except: :fetch) { |user, auth, _| HoldfastSession.login(auth.env, user.id) }
#
# A session that nobody uses ends after `expire_after`, or two hours; `idle_seconds: 900` sets another time.
# It is read at its first use and written once, if it changed. What parallel requests changed is put together key by
# key. A request beside a login leaves the new cookie alone.
require 'json'
require 'rack/session/abstract/id'
require 'redis'

class HoldfastSession < Rack::Session::Abstract::PersistedSecure
  MERGES_MAX = 20
  # What is known of a session beside its data, in the request's environment.
  Known = Struct.new(:data, :version, :over)
  KNOWN = 'holdfast.session'
  USER = 'holdfast.user'

  class << self
    attr_accessor :socket

    # A connection for each thread: a command that waits for a master holds up its own request alone.
    def ask(*words)
      connection = (Thread.current[:holdfast] ||= Redis.new(path: socket, timeout: 25, reconnect_attempts: 1))
      connection.call(*words.map(&:to_s))
    end

    # The session is the user's from the end of this request on, under another id.
    def login(env, user)
      env['rack.session']['user'] = user
      env['rack.session'].options[:renew] = true
      env[USER] = user
    end

    # The user's sessions: hashes of handle, created, seen, ttl, ip, meta (times in ms).
    def devices(user)
      rows = []
      cursor = '0'
      loop do
        cursor, page = ask('SESSION.LIST', user, 'CURSOR', cursor)
        rows.concat(page.map { |row| %i[handle created seen ttl ip meta].zip(row).to_h })
        return rows if cursor == '0'
      end
    end

    def end(user, handle)
      ask('SESSION.KILL', user, handle).first == 1
    end

    # Ends all of them, but for the request's. Returns how many.
    def log_out_everywhere(user, but: nil)
      id = but && but['rack.session'].id&.public_id
      ask('SESSION.LOGOUTALL', user, *(id ? ['EXCEPT', id] : [])).first
    end
  end

  def initialize(app, options = {})
    options = options.dup # Rack may build the app again from the same ones.
    HoldfastSession.socket = options.delete(:socket) || '/run/holdfast/holdfast.sock'
    idle = options.delete(:idle_seconds) || options[:expire_after] || 7200
    absolute = (options.delete(:days) || 30) * 86_400
    @times = ['IDLE', [idle.to_i, absolute].min, 'ABSOLUTE', absolute]
    super(app, options)
  end

  # What Rack calls.

  def find_session(request, session_id)
    return [generate_sid, {}] unless session_id

    data, version, _, _, successor = ask('SESSION.GET', session_id.public_id, 'REASON')
    session_id = Rack::Session::SessionId.new(successor) if successor
    request.set_header(KNOWN, Known.new(data, version))
    [session_id, JSON.parse(data)]
  rescue Redis::CommandError => e
    raise unless e.message.start_with?('NOSESSION')

    # The cookie of a request beside a login must not replace the new one.
    over = e.message.start_with?('NOSESSION regenerated')
    request.set_header(KNOWN, Known.new(nil, nil, over))
    [over ? session_id : generate_sid, {}]
  end

  def write_session(request, session_id, session, options)
    known = request.get_header(KNOWN)
    data = JSON.generate(session)
    return false if known&.over
    return unchanged(session_id, options) if known&.data == data
    return change(session_id, known, data) if known&.data
    # A login has ended the old id; what is empty is no session.
    return session_id if session.empty?

    create(request, session_id, data)
  end

  # At a logout, and where the session gets another id: then Rack writes it under that.
  def delete_session(request, session_id, options)
    return renew(request, session_id) if options[:renew] && request.get_header(KNOWN)&.data

    ask('SESSION.DESTROY', session_id.public_id)
    request.delete_header(KNOWN)
    generate_sid unless options[:drop]
  end

  private

  def ask(*words)
    HoldfastSession.ask(*words)
  end

  # It stays its user's, or becomes the user's who logs in. Rack's `renew` alone may be a login too: the old id, which
  # somebody may have planted, ends at once.
  def renew(request, session_id)
    user = request.get_header(USER)
    id, = ask('SESSION.REGENERATE', session_id.public_id, *(user ? ['USER', user, 'LOGIN', *@times] : ['GRACE', 0]))
    Rack::Session::SessionId.new(id)
  rescue Redis::CommandError => e
    raise unless e.message.start_with?('NOSESSION')

    # It has ended meanwhile: whoever logs in gets a new one, and nobody else does.
    request.set_header(KNOWN, Known.new(nil, nil, !user))
    user ? generate_sid : session_id
  end

  # With `expire_after` the cookie is sent each time; where a login has replaced it meanwhile, it must not be.
  def unchanged(session_id, options)
    is_sent = options[:expire_after] || options[:max_age]
    is_sent && !ask('SESSION.GET', session_id.public_id, 'NOTOUCH') ? false : session_id
  end

  def create(request, session_id, data)
    user = request.get_header(USER)
    ask('SESSION.CREATE', data, 'ID', session_id.public_id, *@times, *(user ? ['USER', user] : []))
    session_id
  rescue Redis::CommandError => e
    e.message.start_with?('IDTAKEN') ? false : raise
  end

  # Writes over what was read; where somebody else has written since, over that.
  def change(session_id, known, data)
    MERGES_MAX.times do
      ask('SESSION.SET', session_id.public_id, data, *(known.version ? ['VERSION', known.version] : []))
      return session_id
    rescue Redis::CommandError => e
      return false if e.message.start_with?('NOSESSION')
      # The master has it: no page fails for a replica that is down.
      return session_id if e.message.start_with?('UNREPLICATED')
      raise unless e.message.start_with?('CONFLICT')

      found = ask('SESSION.GET', session_id.public_id) or return false
      data = merge(JSON.parse(data), JSON.parse(known.data), JSON.parse(found[0]))
      known = Known.new(found[0], found[1])
    end
    raise 'the session is written by too many requests at a time'
  end

  def merge(mine, before, theirs)
    (mine.keys | before.keys).each do |key|
      next if mine[key] == before[key]

      mine.key?(key) ? theirs[key] = mine[key] : theirs.delete(key)
    end
    JSON.generate(theirs)
  end
end

if defined?(ActionDispatch)
  require 'action_dispatch/middleware/session/abstract_store'

  # Rails wants sessions of its own kind, for its flashes and CSRF tokens, and cookies in its own jar.
  class HoldfastRailsSession < HoldfastSession
    include ActionDispatch::Session::Compatibility
    include ActionDispatch::Session::StaleSessionCheck
    include ActionDispatch::Session::SessionObject

    def generate_sid
      Rack::Session::SessionId.new(super)
    end

    private

    def set_cookie(request, _response, cookie)
      request.cookie_jar[key] = cookie
    end
  end
end
