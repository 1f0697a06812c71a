package smoke;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.redisson.Redisson;
import org.redisson.api.RClientSideCaching;
import org.redisson.api.RedissonClient;
import org.redisson.api.options.ClientSideCachingOptions;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;
import org.redisson.config.Protocol;

/** Reads the key on each line of the input through a client-side cache, and prints the value. See redisson_cache.py. */
public final class RedissonCache {
    public static void main(String[] args) throws Exception {
        var config = new Config();
        config.setProtocol(Protocol.RESP3); // Redisson's cache requires RESP3, and still uses REDIRECT.
        config.useSingleServer().setAddress("redis://" + App.HOST + ":6379");
        RedissonClient client = Redisson.create(config);

        try (var keys = new BufferedReader(new InputStreamReader(System.in))) {
            RClientSideCaching cache = client.getClientSideCaching(ClientSideCachingOptions.defaults());
            for (String key = keys.readLine(); key != null; key = keys.readLine()) {
                try {
                    System.out.println("@got " + cache.getBucket(key, StringCodec.INSTANCE).get());
                } catch (RuntimeException error) {
                    System.out.println("@failed " + App.describe(error));
                }
            }
        } finally {
            client.shutdown();
        }
    }
}
