# The applications of Sidekiq and redis-rb. See ../faults.py for the protocol.
#
# usage: ruby app.rb sidekiq|redis-rb sender|receiver
$stdout.sync = true
sentinels = ENV.fetch("SMOKE_SENTINELS", "").split.map { |host| { host: host, port: 26379 } }
SERVER = sentinels.empty? ? { url: "redis://#{ENV['SMOKE_HOST']}" } : { url: "redis://mymaster", sentinels: sentinels }

def report(event)
  $stdout.write("@#{event}\n")
end

def keep_sending
  loop do
    sleep Float(ENV["SMOKE_INTERVAL"])
    number = (Time.now.to_f * 1000).to_i
    yield number
    report "sent #{number}"
  rescue StandardError => e
    report "failed #{number} #{e.inspect}"
  end
end

if ARGV[0] == "redis-rb"
  require "redis"
  client = Redis.new(**SERVER)
  if ARGV[1] == "sender"
    keep_sending do |number|
      client.rpush("redis-rb", number)
      client.publish("redis-rb", number)
    end
  end
  client.subscribe("redis-rb") { |on| on.message { |_, number| report "got #{number}" } }
elsif ARGV[1] == "receiver"
  exec "sidekiq", "-r", File.expand_path(__FILE__) # which loads this file again, without arguments
else
  require "sidekiq"
  Sidekiq.configure_client { |config| config.redis = SERVER }
  Sidekiq.configure_server { |config| config.redis = SERVER }

  class Job
    include Sidekiq::Worker

    def perform(number)
      report "got #{number}"
    end
  end

  keep_sending { |number| Job.perform_async(number) } if ARGV[1] == "sender"
end
