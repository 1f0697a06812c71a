// Usage: node langgraph.js PORT [SECONDS]   (in a directory where LangGraph.js and its package for Redis are installed)
//
// A graph keeps its threads in the checkpointer, stops for a person and goes on; the store keeps memories. With
// SECONDS, threads are run for so long: each must have its state, and a search must find its checkpoints.
const { StateGraph, Annotation, Command, interrupt, START, END } = require("@langchain/langgraph");
const { RedisSaver } = require("@langchain/langgraph-checkpoint-redis");
const { ShallowRedisSaver } = require("@langchain/langgraph-checkpoint-redis/shallow");
const { RedisStore } = require("@langchain/langgraph-checkpoint-redis/store");
const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { long, insist, connect, versionOf, main } = require("./insist.js");

const url = `redis://127.0.0.1:${process.argv[2]}`;
const State = Annotation.Root({ steps: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) });
const graphOf = (checkpointer) =>
  new StateGraph(State)
    .addNode("draft", () => ({ steps: ["draft"] }))
    .addNode("review", () => ({ steps: [interrupt("good?")] }))
    .addEdge(START, "draft")
    .addEdge("draft", "review")
    .addEdge("review", END)
    .compile({ checkpointer });
const newThread = () => ({ configurable: { thread_id: randomUUID() } });

async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}

// converse runs a new thread to its end.
async function converse(graph) {
  const thread = newThread();
  await graph.invoke({ steps: ['say "ü"\n'] }, thread);
  assert.deepEqual((await graph.getState(thread)).next, ["review"]);
  const { steps } = await graph.invoke(new Command({ resume: "yes" }), thread);
  assert.deepEqual(steps, ['say "ü"\n', "draft", "yes"]);
  return thread;
}

// A filter is what makes the checkpointer search.
const stepsOf = async (saver, thread, filter) =>
  (await all(saver.list(thread, { filter }))).map((c) => c.metadata.step).sort((a, b) => a - b);

async function checkpoints() {
  const saver = await RedisSaver.fromUrl(url);
  const graph = graphOf(saver);
  const [thread, other] = [await converse(graph), await converse(graph)];
  assert.equal((await all(graph.getStateHistory(thread))).length, 4);
  assert.deepEqual(await stepsOf(saver, thread, { source: "loop" }), [0, 1, 2]);
  assert.deepEqual(await stepsOf(saver, thread, { step: -1 }), [-1]);
  await saver.deleteThread(thread.configurable.thread_id);
  assert.deepEqual(await stepsOf(saver, thread, {}), []);
  assert.deepEqual(await stepsOf(saver, other, {}), [-1, 0, 1, 2]);
  await saver.deleteThread(other.configurable.thread_id);
  await saver.end();

  const shallow = await ShallowRedisSaver.fromUrl(url);
  const config = { configurable: { ...newThread().configurable, checkpoint_ns: "" } };
  for (const step of [0, 1]) {
    const checkpoint = { v: 4, id: `c${step}`, ts: "", channel_values: { step }, channel_versions: {}, versions_seen: {} };
    await shallow.put(config, checkpoint, { source: "update", step, parents: {} }, {});
  }
  assert.deepEqual((await shallow.getTuple(config)).checkpoint.channel_values, { step: 1 });
  assert.deepEqual(await stepsOf(shallow, null, { source: "update" }), [1]);
  await shallow.end();
}

async function memories() {
  const store = await RedisStore.fromConnString(url);
  const keys = async (...args) => (await store.search(...args)).map((item) => item.key).sort();
  await store.put(["users", "ann"], "food", { likes: "rice", times: 1 });
  await store.put(["users", "ann"], "food", { likes: "soup", times: 2 });
  await store.put(["users", "ann"], "a.b-c d", { likes: "tea", times: 7 });
  await store.put(["users", "4f3a9b1c-1e10-4000-8000-0123456789ab"], "food", { likes: "figs", times: 3 });
  assert.deepEqual((await store.get(["users", "ann"], "food")).value, { likes: "soup", times: 2 });
  assert.equal((await store.get(["users", "ann"], "a.b-c d")).value.likes, "tea");
  assert.equal(await store.get(["users", "bob"], "food"), null);
  assert.deepEqual(await keys(["users", "ann"]), ["a.b-c d", "food"]);
  assert.deepEqual(await keys(["users"], { filter: { times: { $gt: 2 } } }), ["a.b-c d", "food"]);
  assert.deepEqual(await store.listNamespaces({ maxDepth: 1 }), [["users"]]);
  await store.delete(["users", "ann"], "food");
  assert.equal((await store.getStatistics()).totalDocuments, 2);
  await store.close();
}

async function goOn(client) {
  const saver = new RedisSaver(client);
  const graph = graphOf(saver);
  const threads = [];
  const check = async (thread) => assert.deepEqual(await insist(() => stepsOf(saver, thread, {})), [-1, 0, 1, 2]);
  for (const end = Date.now() + long; Date.now() < end; ) {
    threads.push(await insist(() => converse(graph)));
    await check(threads.at(-1));
  }
  for (const thread of threads) await check(thread);
}

main("langgraph", async () => {
  const client = await connect(versionOf("@langchain/langgraph-checkpoint-redis").createClient);
  await client.flushDb();
  const { error } = console;
  let complaints = 0; // of an index that can't be made, the library does no more than print
  console.error = (...words) => error(...words, ++complaints);
  await checkpoints();
  await memories();
  assert.equal(complaints, 0);
  if (long) await goOn(client);
  await client.disconnect();
});
