// Usage: node langchain.js PORT [SECONDS]   (in a directory where @langchain/redis and @langchain/core are installed)
//
// LangChain's two vector stores with their defaults. With SECONDS, texts are added for so long, and each must be the
// nearest to itself as soon as it is acknowledged.
const { RedisVectorStore, FluentRedisVectorStore, Tag, Num } = require("@langchain/redis");
const { Embeddings } = require("@langchain/core/embeddings");
const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { long, insist, connect, versionOf, main } = require("./insist.js");

// Each word has a direction of its own, and a text is their sum.
class WordEmbeddings extends Embeddings {
  async embedQuery(text) {
    const sum = new Array(384).fill(0);
    for (const word of text.split(" ")) {
      createHash("shake128", { outputLength: sum.length }).update(word).digest().forEach((b, i) => (sum[i] += b / 255 - 0.5));
    }
    return sum;
  }
  embedDocuments(texts) {
    return Promise.all(texts.map((text) => this.embedQuery(text)));
  }
}
const embeddings = new WordEmbeddings({});

const documents = [
  { pageContent: "red fox", metadata: { kind: "wild", legs: 4 } },
  { pageContent: "red fox in a den", metadata: { kind: "wild", legs: 4 } },
  { pageContent: "red hen", metadata: { kind: "tame", legs: 2 } },
  { pageContent: "blue whale", metadata: { kind: "wild", legs: 0 } },
];
const finds = async (found, ...texts) => assert.deepEqual((await found).map((d) => d.pageContent), texts);

async function plain(redisClient) {
  const store = await RedisVectorStore.fromDocuments(documents, embeddings, { redisClient, indexName: "plain" });
  await finds(store.similaritySearch("red fox", 3), "red fox", "red fox in a den", "red hen");
  await finds(store.similaritySearch("red fox", 3, "*tame*"), "red hen"); // the store escapes its metadata into one word
  await finds(store.asRetriever(1).invoke("whale"), "blue whale");
  const [[first, near], [, far]] = await store.similaritySearchWithScore("red hen", 2);
  assert.deepEqual(first.metadata, documents[2].metadata);
  assert.ok(Math.abs(near) < 1e-6 && far > 0.3 && far < 0.7, `distances ${near} and ${far}`);
  await store.addDocuments([{ pageContent: "grey whale", metadata: {} }]);
  await store.delete({ ids: ["3"] });
  await finds(store.similaritySearch("blue whale", 1), "grey whale");
  await store.delete({ deleteAll: true });
  assert.equal(await store.checkIndexExists(), false);
  assert.equal(await redisClient.dbSize(), 0);
}

async function fluent(redisClient) {
  const customSchema = [{ name: "kind", type: "tag" }, { name: "legs", type: "numeric" }];
  const store = await FluentRedisVectorStore.fromDocuments(documents, embeddings, { redisClient, indexName: "fluent", customSchema });
  await finds(store.similaritySearch("red fox", 1, Tag("kind").eq("tame")), "red hen");
  await finds(store.similaritySearch("red fox", 9, Tag("kind").eq("wild").and(Num("legs").lt(4))), "blue whale");
  await finds(store.similaritySearch("red fox", 9, Tag("kind").ne("wild").or(Num("legs").eq(0))), "red hen", "blue whale");
  assert.deepEqual((await store.similaritySearch("den", 1))[0].metadata, documents[1].metadata);
  await store.delete({ deleteAll: true });
}

async function goOn(redisClient) {
  const store = new RedisVectorStore(embeddings, { redisClient, indexName: "log" });
  let n = 0;
  for (const end = Date.now() + long; Date.now() < end; n++) {
    // The store takes any error of FT.INFO for a missing index, and then tries to create it.
    const add = () => store.addDocuments([{ pageContent: `text ${n}` }], { keys: [`doc:log:${n}`] });
    await insist(() => add().catch((e) => (/Index already exists/.test(e.message) ? add() : Promise.reject(e))));
    await finds(insist(() => store.similaritySearch(`text ${n}`, 1)), `text ${n}`);
  }
  assert.equal((await insist(() => store.similaritySearch("text", n + 1))).length, n);
}

main("langchain", async () => {
  const client = await connect(versionOf("@langchain/redis").createClient);
  await insist(async () => {
    await client.flushDb();
    await plain(client);
    await fluent(client);
  });
  if (long) await goOn(client);
  await client.disconnect();
});
