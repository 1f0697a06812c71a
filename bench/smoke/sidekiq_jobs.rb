# Usage: ruby sidekiq_jobs.rb PORT [SECONDS]   (with Sidekiq installed)
#
# A Sidekiq process of its own does plain, delayed, failing and many jobs at
# once. With SECONDS jobs are added for so long; what is not known to have been
# added is added again under its ID. Sidekiq takes a job off the queue before it
# runs: each thread may lose one when the reply is lost, with any database.
require "sidekiq"
require "sidekiq/api"

THREADS = 5
PORT = Integer(ENV["SMOKE_PORT"] || ARGV[0])
OPTIONS = { url: "redis://127.0.0.1:#{PORT}/0" }
Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_client { |c| c.redis = OPTIONS }
Sidekiq.configure_server do |c|
  c.redis = OPTIONS
  c.options[:poll_interval_average] = 0.1
end

# Errors that docs/reference/errors.md allows during a failover.
def passing?(error)
  error.is_a?(Redis::BaseConnectionError) || error.message.start_with?("UNCERTAIN", "MASTERDOWN", "LOADING")
end

def insist
  yield
rescue Redis::BaseError => e
  raise unless passing?(e)
  sleep 0.05
  retry
end

class Plain
  include Sidekiq::Worker
  def perform(i)
    insist { Sidekiq.redis { |r| r.sadd("done", i.to_s) } }
  end
end

class Later
  include Sidekiq::Worker
  def perform(due)
    insist { Sidekiq.redis { |r| r.sadd("done", Time.now.to_f >= due ? "later" : "early") } }
  end
end

class Flaky
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }
  def perform
    runs = Sidekiq.redis { |r| r.incr("flaky") }
    raise "not yet" if runs < 3
    Sidekiq.redis { |r| r.sadd("done", "flaky") }
  end
end

if $PROGRAM_NAME == __FILE__
  seconds = Integer(ARGV[1] || 0)
  redis = Redis.new(**OPTIONS)
  redis.flushdb
  server = nil
  # Sidekiq ends if there is no database when it starts. It is started again, as by systemd.
  supervisor = Thread.new do
    loop do
      server = Process.spawn({ "SMOKE_PORT" => PORT.to_s }, "sidekiq", "-r", File.expand_path(__FILE__), "-c", THREADS.to_s, "-e", "production", out: File::NULL)
      Process.wait(server)
    end
  end
  begin
    want = %w[later flaky]
    Later.perform_in(1, Time.now.to_f + 1)
    Flaky.perform_async
    Sidekiq::Client.push_bulk("class" => Plain, "args" => (0...100).map { |i| [i] })
    want += (0...100).map(&:to_s)
    finish = Time.now + seconds
    i = 100
    while Time.now < finish
      insist { Sidekiq::Client.push("class" => Plain, "args" => [i], "jid" => "job%020d" % i) }
      want << i.to_s
      i += 1
    end
    lost = seconds.zero? ? 0 : THREADS
    left = -> { insist { Sidekiq::Stats.new.then { |s| s.enqueued + s.retry_size + s.scheduled_size } } }
    finish = Time.now + 40
    sleep 0.05 until insist { redis.scard("done") } >= want.size - lost && left.call.zero? || Time.now > finish
    missing = want - redis.smembers("done")
    abort "#{missing.size} of #{want.size} jobs are not done: #{missing.first(5)}" if missing.size > lost
    abort "the failing job ran #{redis.get('flaky')} times" unless redis.get("flaky") == "3"
    abort "#{left.call} jobs are left" unless left.call.zero?
    # A job that ran is counted a little after it has said that it ran.
    finish = Time.now + 10
    sleep 0.05 until seconds.positive? || Sidekiq::Stats.new.processed >= want.size || Time.now > finish
    processed = Sidekiq::Stats.new.processed
    abort "#{processed} processed of #{want.size}" if seconds.zero? && processed < want.size
  ensure
    supervisor.kill
    Process.kill("TERM", server)
    Process.wait(server)
  end
  puts "sidekiq: ok"
end
