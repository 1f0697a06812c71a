package smoke;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ApplicationContext;
import org.springframework.context.event.EventListener;
import org.springframework.data.redis.connection.stream.ReadOffset;
import org.springframework.data.redis.connection.stream.StreamOffset;
import org.springframework.data.redis.core.RedisOperations;
import org.springframework.data.redis.core.SessionCallback;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;
import org.springframework.data.redis.stream.StreamMessageListenerContainer;
import org.springframework.data.redis.stream.StreamMessageListenerContainer.StreamReadRequest;
import org.springframework.session.data.redis.RedisIndexedSessionRepository;
import org.springframework.session.events.SessionExpiredEvent;

/**
 * A Spring Boot application with the configuration of docs/develop/clients.md, which faults.py writes to the file in
 * SMOKE_SPRING. The receiver must see the sender's cache entries, messages, stream entries and expired sessions.
 */
@EnableAutoConfiguration
@EnableCaching
public class SpringApp {
    private static final int LISTENERS = 4;
    private static final String STREAM = App.name + ":stream";

    static void run() throws InterruptedException {
        var builder = new SpringApplicationBuilder(SpringApp.class).properties(
                "spring.config.location=file:" + System.getenv("SMOKE_SPRING"),
                "spring.data.redis.client-type=" + App.name.replace("spring-", ""),
                "spring.session.data.redis.namespace=" + App.name,
                "server.port=-1");
        if (!App.SENTINELS.isEmpty()) {
            builder.properties(
                    "spring.data.redis.sentinel.master=mymaster",
                    "spring.data.redis.sentinel.nodes=" + String.join(",", App.SENTINELS));
        }
        ApplicationContext context = builder.run();

        if (App.isSender) {
            App.keepSending(number -> send(context, number));
        }
        listenToChannel(context);
        listenToStream(context);
    }

    /** Reports whether the sender has computed the value. */
    @Cacheable("origins")
    public boolean isFromSender(String key) {
        return App.isSender;
    }

    @EventListener
    public void onExpiry(SessionExpiredEvent event) {
        if (!App.isSender) {
            App.heard("session", LISTENERS, event.getSession().getAttribute("number"));
        }
    }

    private static void send(ApplicationContext context, String number) {
        context.getBean(SpringApp.class).isFromSender(App.name + number);

        var sessions = context.getBean(RedisIndexedSessionRepository.class);
        var session = sessions.createSession();
        session.setAttribute("number", number);
        session.setMaxInactiveInterval(Duration.ofSeconds(1));
        sessions.save(session);

        var template = context.getBean(StringRedisTemplate.class);
        template.execute(new SessionCallback<List<Object>>() {
            @Override
            @SuppressWarnings({"rawtypes", "unchecked"})
            public List<Object> execute(RedisOperations redis) {
                redis.multi();
                redis.opsForList().rightPush(App.name, number);
                redis.opsForStream().add(STREAM, Map.of("number", number));
                return redis.exec();
            }
        });
        template.convertAndSend(App.name, number);
    }

    private static void listenToChannel(ApplicationContext context) {
        var container = new RedisMessageListenerContainer();
        container.setConnectionFactory(context.getBean(StringRedisTemplate.class).getConnectionFactory());
        container.addMessageListener((message, pattern) -> {
            String number = new String(message.getBody());
            App.heard("channel", LISTENERS, number);
            if (context.getBean(SpringApp.class).isFromSender(App.name + number)) {
                App.heard("cache", LISTENERS, number);
            }
        }, new ChannelTopic(App.name));

        container.afterPropertiesSet();
        container.start();
    }

    private static void listenToStream(ApplicationContext context) {
        // By default, the first error ends the subscription. Without a pause, the container would then spin.
        var request = StreamReadRequest.builder(StreamOffset.create(STREAM, ReadOffset.lastConsumed()))
                .cancelOnError(error -> false)
                .errorHandler(error -> {
                    System.out.println("the stream listener continues after " + App.describe(error));
                    LockSupport.parkNanos(Duration.ofMillis(500).toNanos());
                })
                .build();

        var container = StreamMessageListenerContainer.create(
                context.getBean(StringRedisTemplate.class).getConnectionFactory());
        container.register(request, entry -> App.heard("stream", LISTENERS, entry.getValue().get("number")));
        container.start();
    }
}
