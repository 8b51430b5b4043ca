# SPDX-License-Identifier: Apache-2.0
# Sidekiq, as its command line starts it.    sidekiq_app.rb work | put STOPFILE | version
begin
  require 'sidekiq'
rescue LoadError => e
  warn "apt-get install ruby-sidekiq: #{e.message}"
  exit 77
end

NAME = ENV.fetch('WORKER_NAME')
# Longer than a request may wait at holdfastd.
ADDRESS = { path: ENV.fetch('WORKER_SOCKET'), db: 1, timeout: 25 }.freeze

Sidekiq.configure_client { |config| config.redis = ADDRESS }
Sidekiq.configure_server { |config| config.redis = ADDRESS }

class Note
  include Sidekiq::Worker
  sidekiq_options queue: NAME, retry: 5
  sidekiq_retry_in { 1 }

  def perform(number)
    File.write("#{NAME}.deliveries.log", "#{number}\n", mode: 'a')
    Sidekiq.redis { |client| client.sadd("done:#{NAME}", number) }
  end
end

# See put_all in job.py.
def put_all(stop_file)
  $stdout.sync = true
  number = 0
  until File.exist?(stop_file)
    number += 1
    begin
      Sidekiq::Client.push('class' => Note, 'args' => [number], 'queue' => NAME, 'jid' => "#{NAME}-#{number}")
    rescue StandardError => e
      puts "again #{number} #{e.class} #{e.message}".tr("\n", ' ')
      sleep 0.05
      retry
    end
    puts "job #{number}"
    sleep ENV.fetch('WORKER_PAUSE').to_f
  end
end

if $PROGRAM_NAME == __FILE__
  case ARGV[0]
  when 'version' then puts Sidekiq::VERSION
  when 'put' then put_all(ARGV[1])
  else exec('sidekiq', '-r', __FILE__, '-q', NAME, '-c', '2')
  end
end
