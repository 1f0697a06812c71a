package smoke;

import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;

/** As lettuce-replica, the sender reads from a follower that it finds through Sentinel. */
final class LettuceApp {
    static void run() throws InterruptedException {
        if (App.isSender) {
            var client = connect();
            App.keepSending(number -> {
                client.rpush(App.name, number);
                client.publish(App.name, number);
                client.llen(App.name);
            });
        }

        var subscriber = connectSubscriber();
        subscriber.addListener(new RedisPubSubAdapter<>() {
            @Override
            public void message(String channel, String number) {
                App.got(number);
            }
        });
        subscriber.sync().subscribe(App.name);
    }

    private static RedisClusterCommands<String, String> connect() {
        if (!App.CLUSTER.isEmpty()) {
            return cluster().connect().sync();
        }
        if (App.name.equals("lettuce-replica")) {
            var connection = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri());
            connection.setReadFrom(ReadFrom.REPLICA_PREFERRED);
            return connection.sync();
        }
        return RedisClient.create(uri()).connect().sync();
    }

    private static StatefulRedisPubSubConnection<String, String> connectSubscriber() {
        return App.CLUSTER.isEmpty() ? RedisClient.create(uri()).connectPubSub() : cluster().connectPubSub();
    }

    private static RedisClusterClient cluster() {
        return RedisClusterClient.create(App.CLUSTER.stream().map(node -> RedisURI.create("redis://" + node)).toList());
    }

    private static RedisURI uri() {
        if (App.SENTINELS.isEmpty()) {
            return RedisURI.create(App.HOST, 6379);
        }
        return RedisURI.create("redis-sentinel://" + String.join(",", App.SENTINELS) + "#mymaster");
    }
}
