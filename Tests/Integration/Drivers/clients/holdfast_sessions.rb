# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# HoldfastSession of Sources/Drivers, through Rack's own mock requests.
begin
  require 'action_dispatch' # Rails' sessions are tried where it is there.
  require 'action_dispatch/middleware/flash'
rescue LoadError
  puts 'note without Rails: apt-get install ruby-actionpack'
end
begin
  require 'rack'
  require_relative '../../../../Sources/Drivers/ruby/lib/holdfast/sessions'
rescue LoadError => e
  warn "apt-get install ruby-redis ruby-rack: #{e.message}"
  exit 77
end
require_relative 'rack_browser'
require_relative 'session'

SETTINGS = { session_namespace: '-', user_key: false }.freeze
HAS_READ = Queue.new
HAS_LOGGED_IN = Queue.new
USER = ARGV[2] # Its own: other drivers log their users in at the same time.
APP = lambda do |env|
  session = env['rack.session']
  case env['PATH_INFO']
  when '/nothing' then return [200, {}, ['']]
  when %r{\A/put/(\w+)\z} then session[Regexp.last_match(1)] = 1
  when '/wait'
    HAS_READ << session.to_hash
    HAS_LOGGED_IN.pop
  when '/slow'
    session.options[:lock] = false # With turns, the login would wait for these requests.
    session['slow'] = 1
    sleep 0.2
  when '/login' then HoldfastSession.login(env, USER)
  when '/late' # Another request writes between its page's read and its login.
    session['late'] = 1
    Browser.new(HoldfastSession.new(APP, **SETTINGS, socket: HoldfastSession.socket), session.id.public_id).get('/put/beside')
    HoldfastSession.login(env, USER)
  when '/renew' then session.options[:renew] = true
  when '/flash'
    page = ActionDispatch::Request.new(env)
    page.flash[:note] = 'hello'
    page.commit_flash
  when '/end' then session.destroy
  end
  [200, {}, [session.to_hash.keys.sort.join(' ')]]
end

def session(socket, _name)
  app = HoldfastSession.new(APP, **SETTINGS, socket: socket)
  bot = Browser.new(app)
  bot.get('/nothing')
  check 'a bot has no cookie', bot.id, nil
  browser = Browser.new(app)
  browser.get('/put/a')
  old = browser.id
  (0...10).map { |number| Thread.new { Browser.new(app, old).get("/put/k#{number}") } }.each(&:join)
  everything = (['a'] + (0...10).map { |number| "k#{number}" }).join(' ')
  check 'what parallel requests changed', browser.get('/look'), everything
  beside = (0...5).map do
    Thread.new do
      other = Browser.new(app, old)
      other.get('/slow')
      other.id
    end
  end
  sleep 0.1 # They have read by then.
  browser.get('/login')
  check 'cookies beside the login', beside.map(&:value).uniq, [old]
  check 'another id', browser.id == old, false
  check 'after the login', browser.get('/look'), "#{everything} user"
  check 'with the old id', Browser.new(app, old).get('/look'), ''
  check 'devices', HoldfastSession.devices(USER).size, 1
  renewed = browser.id
  browser.get('/renew')
  check 'with an id that was renewed', Browser.new(app, renewed).get('/look'), ''
  check 'still the user\'s with another id', HoldfastSession.devices(USER).size, 1
  double = Browser.new(app)
  double.get('/put/a')
  again = Browser.new(app, double.id)
  double.get('/late')
  check 'written beside the login', double.get('/look'), 'a beside late user'
  again.get('/login')
  check 'a second click', [again.get('/look'), HoldfastSession.devices(USER).size], ['user', 3]
  [double, again].each { |other| other.get('/end') }
  browser.get('/end')
  check 'ended', [browser.get('/look'), HoldfastSession.devices(USER)], ['', []]
  kept = Browser.new(HoldfastSession.new(APP, **SETTINGS, socket: socket, expire_after: 86_400))
  kept.get('/put/a')
  hours = HoldfastSession.ask('SESSION.GET', kept.id)[3] / 3_600_000.0
  check 'hours that it lives, as its cookie', hours.round, 24
  kept.get('/look')
  check 'its cookie is sent each time', kept.is_given_cookie, true
  reader = Thread.new { kept.dup.tap { |other| other.get('/wait') } }
  HAS_READ.pop
  kept.get('/login')
  HAS_LOGGED_IN << true
  check 'a cookie for who only reads beside a login', reader.value.is_given_cookie, false
  kept.get('/end')
  rails_session(socket) if defined?(HoldfastRailsSession)
end

def rails_session(socket)
  options = { **SETTINGS, socket: socket, key: 'rack.session' }.freeze
  browser = Browser.new(ActionDispatch::Cookies.new(HoldfastRailsSession.new(APP, options)))
  browser.get('/put/a')
  browser.get('/flash')
  check 'Rails\' flash', browser.get('/look'), 'a flash'
  old = browser.id
  browser.get('/login')
  check 'a login with Rails', [browser.id == old, browser.get('/look')], [false, 'a flash user']
  browser.get('/end')
  check 'ended with Rails', HoldfastSession.devices(USER), []
end

main("Rack #{Rack.release}, Ruby #{RUBY_VERSION}", method(:session))
