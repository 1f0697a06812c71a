import java.util.ArrayList;
import java.util.List;
import java.util.Map;

import org.springframework.ai.document.Document;
import org.springframework.ai.embedding.Embedding;
import org.springframework.ai.embedding.EmbeddingModel;
import org.springframework.ai.embedding.EmbeddingRequest;
import org.springframework.ai.embedding.EmbeddingResponse;
import org.springframework.ai.vectorstore.SearchRequest;
import org.springframework.ai.vectorstore.redis.RedisVectorStore;
import org.springframework.ai.vectorstore.redis.RedisVectorStore.MetadataField;
import redis.clients.jedis.RedisClient;

/**
 * Usage: java SpringAi.java PORT
 *
 * <p>Spring AI's vector store adds, finds, filters, replaces and deletes JSON documents.
 */
public class SpringAi {
    static final Map<String, float[]> VECTORS = Map.of(
            "question", new float[] {1, 0, 0},
            "den", new float[] {0.0001f, 0, 0}, // Java writes this number with an exponent.
            "grey fox", new float[] {4, 3, 0},
            "red fox", new float[] {3, 4, 0},
            "whale", new float[] {0, 0, 1});

    /** FixedModel looks texts up in VECTORS. */
    static class FixedModel implements EmbeddingModel {
        @Override
        public EmbeddingResponse call(EmbeddingRequest request) {
            List<Embedding> embeddings = new ArrayList<>();
            for (String text : request.getInstructions()) {
                embeddings.add(new Embedding(VECTORS.get(text), embeddings.size()));
            }
            return new EmbeddingResponse(embeddings);
        }

        @Override
        public float[] embed(Document document) {
            return VECTORS.get(document.getText());
        }

        @Override
        public int dimensions() {
            return 3;
        }
    }

    public static void main(String[] args) {
        try (RedisClient jedis = RedisClient.create("127.0.0.1", Integer.parseInt(args[0]))) {
            jedis.flushDB();
            open(jedis).add(List.of(
                    new Document("1", "red fox", Map.of("country", "UK", "year", 2020)),
                    new Document("2", "den", Map.of("country", "NL")),
                    new Document("3", "whale", Map.of("country", "BG", "year", 2023))));

            // An application that restarts finds its index.
            RedisVectorStore store = open(jedis);
            checkSearches(store);
            checkChanges(store);

            jedis.ftDropIndexDD(RedisVectorStore.DEFAULT_INDEX_NAME);
            same(jedis.dbSize(), 0L);
        }
    }

    static RedisVectorStore open(RedisClient jedis) {
        RedisVectorStore store = RedisVectorStore.builder(jedis, new FixedModel())
                .metadataFields(MetadataField.tag("country"), MetadataField.numeric("year"))
                .initializeSchema(true)
                .build();
        store.afterPropertiesSet();
        return store;
    }

    static void checkSearches(RedisVectorStore store) {
        // Spring AI's score is (1 + cosine) / 2.
        List<Document> found = store.similaritySearch("question");
        same(found.stream().map(Document::getId).toList(), List.of("2", "1", "3"));
        same(found.stream().map(d -> Math.round(d.getScore() * 1000)).toList(), List.of(1000L, 800L, 500L));
        same(found.get(1).getMetadata().get("country"), "UK");
        same(found.get(1).getMetadata().get("year"), "2020");

        expect(store, question().topK(1), "den");
        expect(store, question().similarityThreshold(0.7), "den", "red fox");
        expect(store, question().filterExpression("country == 'UK'"), "red fox");
        expect(store, question().filterExpression("country != 'UK'"), "den", "whale");
        expect(store, question().filterExpression("country in ['NL', 'BG'] && year >= 2020"), "whale");
        expect(store, question().filterExpression("country nin ['NL', 'BG']"), "red fox");
        expect(store, question().filterExpression("year < 2023 || country == 'NL'"), "den", "red fox");
        expect(store, question().filterExpression("year > 2023"));
    }

    static void checkChanges(RedisVectorStore store) {
        store.add(List.of(new Document("1", "grey fox", Map.of("country", "US"))));
        expect(store, question().similarityThreshold(0.85), "den", "grey fox");
        expect(store, question().filterExpression("country == 'UK'"));

        store.delete("country == 'BG'");
        expect(store, question(), "den", "grey fox");

        store.delete(List.of("2"));
        expect(store, question(), "grey fox");
    }

    static SearchRequest.Builder question() {
        return SearchRequest.builder().query("question");
    }

    /** Checks that a search finds these texts, in this order. */
    static void expect(RedisVectorStore store, SearchRequest.Builder request, String... texts) {
        List<Document> found = store.similaritySearch(request.build());
        same(found.stream().map(Document::getText).toList(), List.of(texts));
    }

    static void same(Object got, Object want) {
        if (!want.equals(got)) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }
}
