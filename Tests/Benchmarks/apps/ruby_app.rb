# frozen_string_literal: true

# SPDX-License-Identifier: Apache-2.0
# The Rack and Rails apps that README.md describes. Takes the framework's name.
require 'json'
require 'logger'
require 'rack'
require 'stringio'

STOCK = ENV.fetch('APP_STORE') == 'stock'
ADDRESS = ENV.fetch('APP_ADDRESS')
CARTS = JSON.parse(File.read(ENV.fetch('APP_CARTS')))
PAGES = %w[guest save login read].freeze
THREADS = 32
Thread.abort_on_exception = true

def page_body(request)
  page = request.path_info.delete_prefix('/')
  session = request.session
  session['cart'] = CARTS.fetch(request.query_string) if page == 'guest'
  session['views'] = session['views'].to_i + 1 if %w[guest save].include?(page)
  if page == 'login'
    request.session_options[:renew] = true if STOCK
    session['user'] = request.query_string
  end
  "#{session['views']} #{session['cart'].size} #{session['user']}"
end

def store_options
  return { url: ADDRESS, session_namespace: ARGV.first, user_key: 'user' } unless STOCK

  require 'connection_pool'
  pool = ConnectionPool.new(size: THREADS) { Redis::Store.new(url: "redis://#{ADDRESS}") }
  { pool:, threadsafe: false, expire_after: 7200 }
end

def rack_app
  require STOCK ? 'redis-rack' : 'holdfast/sessions'
  pages = ->(env) { [200, {}, [page_body(Rack::Request.new(env))]] }
  (STOCK ? Rack::Session::Redis : HoldfastSession).new(pages, store_options)
end

def rails_app
  require 'rails'
  require 'action_controller/railtie'
  require STOCK ? 'redis-actionpack' : 'holdfast/sessions'
  controller = Object.const_set(:ShopController, Class.new(ActionController::Base))
  PAGES.each { |page| controller.define_method(page) { render plain: page_body(request) } }
  app = Object.const_set(:Shop, Class.new(Rails::Application))
  app.configure do
    config.eager_load = config.cache_classes = true
    config.secret_key_base = 'benchmark'
    config.logger = Logger.new($stderr)
    config.log_level = :error
    config.session_store(STOCK ? :redis_store : :holdfast, key: '_shop_session', **store_options)
    routes.append { PAGES.each { |page| get page, to: "shop##{page}" } }
  end
  app.initialize!
end

def respond(app, page, argument, cookie)
  _, headers, chunks = app.call(
    { 'REQUEST_METHOD' => 'GET', 'PATH_INFO' => "/#{page}", 'QUERY_STRING' => argument, 'HTTP_COOKIE' => cookie,
      'HTTP_HOST' => 'localhost', 'HTTP_USER_AGENT' => 'Benchmark', 'REMOTE_ADDR' => '192.0.2.1', 'SCRIPT_NAME' => '',
      'rack.input' => StringIO.new, 'rack.errors' => $stderr, 'rack.url_scheme' => 'https' }
  )
  body = +''
  chunks.each { |chunk| body << chunk }
  chunks.close if chunks.respond_to?(:close)
  [body, *headers['Set-Cookie']&.split("\n")]
end

app = ARGV.first == 'rails' ? rails_app : rack_app
# As in Puma, the threads outlive the requests.
queues = Array.new(THREADS) { [Queue.new, Queue.new] }
queues.each do |lanes, results|
  Thread.new { loop { results << lanes.pop.map { |request| respond(app, *request) } } }
end
$stdin.each_line do |line|
  pending = JSON.parse(line).zip(queues).map { |lane, (lanes, results)| results.tap { lanes << lane } }
  puts JSON.generate(pending.map(&:pop))
  $stdout.flush
end
