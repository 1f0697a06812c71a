package smoke;

import static java.util.stream.Collectors.toSet;

import java.util.Set;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.UnifiedJedis;

final class JedisApp {
    private static final JedisPubSub SUBSCRIBER = new JedisPubSub() {
        @Override
        public void onMessage(String channel, String number) {
            App.got(number);
        }
    };

    static void run() throws InterruptedException {
        if (!App.SENTINELS.isEmpty()) {
            use(new JedisSentinelPool("mymaster", Set.copyOf(App.SENTINELS)));
        } else if (!App.CLUSTER.isEmpty()) {
            use(RedisClusterClient.create(App.CLUSTER.stream().map(HostAndPort::from).collect(toSet())));
        } else {
            use(RedisClient.create(App.HOST, 6379));
        }
    }

    private static void use(UnifiedJedis client) throws InterruptedException {
        if (App.isSender) {
            App.keepSending(number -> {
                client.rpush(App.name, number);
                client.publish(App.name, number);
            });
        }
        client.subscribe(SUBSCRIBER, App.name);
    }

    private static void use(JedisSentinelPool pool) throws InterruptedException {
        if (App.isSender) {
            App.keepSending(number -> {
                try (Jedis client = pool.getResource()) {
                    client.rpush(App.name, number);
                    client.publish(App.name, number);
                }
            });
        }
        pool.getResource().subscribe(SUBSCRIBER, App.name);
    }
}
