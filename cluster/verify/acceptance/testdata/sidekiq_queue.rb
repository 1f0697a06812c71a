# The application of TestSidekiqQueueRunsBesideAFullCache. QUEUE_URL names the database.
#
#   sidekiq -r ./sidekiq_queue.rb     runs the jobs, and appends their names to the file "done"
#   ruby sidekiq_queue.rb steady      enqueues jobs until the file "stop" exists, and keeps the queue short
#   ruby sidekiq_queue.rb flood       enqueues jobs until the database refuses one, and prints the error
#
# A producer appends the name of each acknowledged job to the file "enqueued".
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true
redis = { url: ENV.fetch("QUEUE_URL"), network_timeout: 30 }
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.configure_client { |config| config.redis = redis }

class Job
  include Sidekiq::Worker

  def perform(name, _payload) = File.write("done", "#{name}\n", mode: "a")
end

# through_failover repeats a request after the errors that the manual says to retry.
def through_failover
  yield
rescue Redis::CommandError => e
  raise unless e.message.match?(/\b(UNCERTAIN|MASTERDOWN|LOADING)\b/)
  sleep 0.05
  retry
end

def enqueue(name)
  through_failover { Job.perform_async(name, "x" * 1000) }
  File.write("enqueued", "#{name}\n", mode: "a")
end

def steady
  (1..).each do |number|
    sleep 0.01 while through_failover { Sidekiq::Queue.new.size } > 50
    break if File.exist?("stop")
    enqueue("steady#{number}")
  end
end

def flood
  10_000.times { |number| enqueue("flood#{number}") }
  abort "no job was refused"
rescue Redis::CommandError => e
  puts e.message
end

send(ARGV.fetch(0)) if $PROGRAM_NAME == __FILE__
