package smoke;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The parts that the Java applications share. See faults.py for the protocol.
 *
 * <p>usage: java smoke.App LIBRARY sender|receiver
 */
public final class App {
    static final String HOST = System.getenv("SMOKE_HOST");
    static final List<String> SENTINELS = addresses("SMOKE_SENTINELS", 26379);
    static final List<String> CLUSTER = addresses("SMOKE_CLUSTER", 7000);

    /** The name of the application, and of its list and its channel. */
    static String name;
    static boolean isSender;

    private static final Set<String> listenersHeard = new HashSet<>();

    interface Request {
        void send(String number) throws Exception;
    }

    public static void main(String[] args) {
        name = args[0];
        isSender = args[1].equals("sender");

        try {
            switch (name) {
                case "jedis" -> JedisApp.run();
                case "lettuce", "lettuce-replica" -> LettuceApp.run();
                case "redisson" -> RedissonApp.run();
                case "spring-lettuce", "spring-jedis" -> SpringApp.run();
                default -> throw new IllegalArgumentException(name);
            }
            Thread.currentThread().join();
        } catch (Throwable error) {
            // The threads of a library would keep the process alive.
            System.out.println("error: " + describe(error));
            System.exit(1);
        }
    }

    private static List<String> addresses(String variable, int port) {
        String hosts = System.getenv(variable);
        return hosts == null ? List.of() : List.of(hosts.split(" ")).stream().map(host -> host + ":" + port).toList();
    }

    static void keepSending(Request request) throws InterruptedException {
        long intervalMs = Math.round(Double.parseDouble(System.getenv("SMOKE_INTERVAL")) * 1000);
        while (true) {
            Thread.sleep(intervalMs);
            String number = Long.toString(System.currentTimeMillis());
            try {
                request.send(number);
                System.out.println("@sent " + number);
            } catch (Exception error) {
                System.out.println("@failed " + number + " " + describe(error));
            }
        }
    }

    static void got(String number) {
        System.out.println("@got " + number);
    }

    /** Reports a number each time that all listeners have heard one, so that one deaf listener silences the receiver. */
    static synchronized void heard(String listener, int listeners, String number) {
        System.out.println(listener + " hears " + number);
        listenersHeard.add(listener);
        if (listenersHeard.size() == listeners) {
            listenersHeard.clear();
            got(number);
        }
    }

    /** Returns the innermost cause, which has the reply of the server. */
    static String describe(Throwable error) {
        return error.getCause() == null ? error.toString() : describe(error.getCause());
    }
}
