# frozen_string_literal: true

# SPDX-License-Identifier: Apache-2.0
# Sidekiq with two queues. app.py has the same helpers for Python.
require 'json'
require 'shellwords'
require 'sidekiq'
require 'sidekiq/api'
require 'timeout'

CONNECTION, COMMAND = JSON.parse(ENV.fetch('APP_BLOCKS'))
QUEUES = COMMAND.shellsplit.each_cons(2).filter_map { |option, queue| queue if option == '-q' }

# Sidekiq 6.4 would otherwise log a warning for each job.
Redis.silence_deprecations = true

connection = eval(CONNECTION) # rubocop:disable Security/Eval
Sidekiq.configure_client { |config| config.redis = connection }
Sidekiq.configure_server do |config|
  config.redis = connection
  config.options[:poll_interval_average] = 1
end

def record(*words)
  File.write(ENV.fetch('APP_EVENTS'), "#{words.join(' ').tr("\n", ' ')}\n", mode: 'a')
end

# Records that it ran.
class RecordJob
  include Sidekiq::Worker

  def perform(number) = record('done', number)
end

# Fails once, so that it passes through the retry set.
class RetriedJob
  include Sidekiq::Worker
  sidekiq_options queue: QUEUES.last

  def perform
    raise 'the first attempt fails' if Sidekiq.redis { |redis| redis.incr('attempts') } == 1
  end
end

def enqueue_jobs
  (1..).each do |number|
    break if File.exist?(ENV.fetch('APP_STOP'))

    record('begin', number)
    RecordJob.set(queue: QUEUES[number % QUEUES.size]).perform_async(number)
    record('ack', number)
  rescue StandardError => e
    record('error', number, e.class, e.message)
  ensure
    sleep ENV.fetch('APP_PAUSE_SECONDS').to_f
  end
end

def wait_for(what)
  Timeout.timeout(60, RuntimeError, "timed out waiting for #{what}") { sleep 0.1 until yield }
end

def check
  RetriedJob.perform_in(0.5)
  wait_for('the scheduled job to fail') { Sidekiq::RetrySet.new.size == 1 }
  Sidekiq::RetrySet.new.retry_all
  wait_for('the retry') { Sidekiq.redis { |redis| redis.get('attempts') } == '2' }
  wait_for("the worker's heartbeat") { Sidekiq::ProcessSet.new.map { |process| process['queues'] } == [QUEUES] }
  wait_for('the statistics') { Sidekiq::Stats.new.processed.positive? }
  puts Sidekiq::VERSION
end

if $PROGRAM_NAME == __FILE__
  case ARGV.first
  when 'work' then exec(*COMMAND.shellsplit, '--require', __FILE__, '--concurrency', '2')
  when 'load' then enqueue_jobs
  when 'check' then check
  end
end
