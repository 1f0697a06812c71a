package smoke;

import org.redisson.Redisson;
import org.redisson.api.RBlockingQueue;
import org.redisson.api.RLock;
import org.redisson.api.RTopic;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/** The sender holds a lock for each request, and the receiver's listener waits for that lock. */
final class RedissonApp {
    private static final int LISTENERS = 2;

    static void run() throws InterruptedException {
        RedissonClient client = Redisson.create(config());
        RBlockingQueue<String> queue = client.getBlockingQueue("redisson:queue");
        RTopic topic = client.getTopic(App.name);

        if (App.isSender) {
            App.keepSending(number -> withLock(client, number, () -> {
                client.getList(App.name, StringCodec.INSTANCE).add(number);
                queue.add(number);
                topic.publish(number);
            }));
        }

        topic.addListener(String.class,
                (channel, number) -> withLock(client, number, () -> App.heard("topic", LISTENERS, number)));
        while (true) {
            App.heard("queue", LISTENERS, queue.take().strip()); // fails if take returns null
        }
    }

    private static void withLock(RedissonClient client, String number, Runnable action) {
        RLock lock = client.getLock("redisson:lock:" + number);
        lock.lock();
        try {
            action.run();
        } finally {
            lock.unlock();
        }
    }

    private static Config config() {
        var config = new Config();
        if (App.SENTINELS.isEmpty()) {
            config.useSingleServer().setAddress("redis://" + App.HOST + ":6379");
        } else {
            var sentinels = config.useSentinelServers().setMasterName("mymaster");
            App.SENTINELS.forEach(sentinel -> sentinels.addSentinelAddress("redis://" + sentinel));
        }
        return config;
    }
}
