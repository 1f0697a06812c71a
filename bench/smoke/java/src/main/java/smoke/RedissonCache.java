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

/** Runs the requests of redisson_cache.py, one on each line of the input, against a client-side cache. */
public final class RedissonCache {
    private static RedissonClient client;
    private static RClientSideCaching cache;

    public static void main(String[] args) throws Exception {
        var config = new Config();
        config.setProtocol(Protocol.RESP3); // Redisson uses REDIRECT with RESP3 too.
        config.useSingleServer().setAddress("redis://" + App.HOST + ":6379");
        client = Redisson.create(config);

        try (var requests = new BufferedReader(new InputStreamReader(System.in))) {
            for (String line = requests.readLine(); line != null; line = requests.readLine()) {
                String[] words = line.split(" ");
                try {
                    System.out.println("@got " + (words[0].equals("renew") ? renew() : get(words[1])));
                } catch (RuntimeException error) {
                    System.out.println("@failed " + App.describe(error));
                }
            }
        } finally {
            client.shutdown();
        }
    }

    private static String get(String key) {
        return cache.<String>getBucket(key, StringCodec.INSTANCE).get();
    }

    private static String renew() {
        if (cache != null) {
            cache.destroy();
        }

        cache = client.getClientSideCaching(ClientSideCachingOptions.defaults());
        return "OK";
    }
}
