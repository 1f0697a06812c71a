// Usage: node valkey-glide.js PORT [SECONDS]   (in a directory where @valkey/valkey-glide is installed)
//
// Pipelines, transactions, scripts and pub/sub over RESP2 and RESP3. With SECONDS
// a counter goes up for so long: it ends between what was acknowledged and what
// was tried, and never goes back.
const { Batch, GlideClient, ProtocolVersion, Script } = require("@valkey/valkey-glide");
const assert = require("node:assert/strict");

const long = Number(process.argv[3] || 0) * 1000;
// Errors that docs/reference/errors.md allows during a failover.
const passing = (e) => /UNCERTAIN|MASTERDOWN|LOADING|onnection|timed out|broken pipe/.test(e.message);

async function run(protocol) {
  const options = { addresses: [{ host: "127.0.0.1", port: Number(process.argv[2]) }], protocol };
  const messages = [];
  const pubsubSubscriptions = { channelsAndPatterns: { 0: new Set(["news"]) }, callback: (m) => messages.push(Number(m.message)) };
  const [c, other, subscriber] = await Promise.all([options, options, { ...options, protocol: ProtocolVersion.RESP3, pubsubSubscriptions }].map((o) => GlideClient.createClient(o)));
  await c.flushdb();
  assert.equal(await c.set("a", "1", { expiry: { type: "EX", count: 60 } }), "OK");
  assert.equal(await other.get("a"), "1");

  const pipeline = new Batch(false);
  for (let i = 0; i < 500; i++) pipeline.incr("piped");
  assert.deepEqual(await c.exec(pipeline, true), Array.from({ length: 500 }, (_, i) => i + 1));
  await c.watch(["n"]);
  assert.deepEqual(await c.exec(new Batch(true).incr("n").incr("n"), true), [1, 2]);
  await c.watch(["n"]);
  await other.set("n", "9");
  assert.equal(await c.exec(new Batch(true).incr("n"), true), null);
  const script = new Script("return redis.call('INCRBY', KEYS[1], ARGV[1])");
  assert.equal(await c.invokeScript(script, { keys: ["n"], args: ["5"] }), 14);
  await c.hset("h", { a: "1", b: "2" });
  assert.deepEqual(await other.hgetall("h"), [{ field: "a", value: "1" }, { field: "b", value: "2" }]);

  for (let i = 0; i < 100; i++) await other.publish(String(i), "news");
  for (const end = Date.now() + 5000; messages.length < 100; await new Promise((r) => setTimeout(r, 5))) {
    assert.ok(Date.now() < end, `${messages.length} of 100 messages came`);
  }
  assert.deepEqual(messages, Array.from({ length: 100 }, (_, i) => i));
  if (long) await count(c, other);
  for (const client of [c, other, subscriber]) client.close();
}

async function count(writer, reader) {
  let acknowledged = 0;
  let tried = 0;
  let seen = 0;
  for (const end = Date.now() + long; Date.now() < end || seen < acknowledged; ) {
    try {
      tried++;
      await writer.incr("counter");
      acknowledged++;
      const now = Number(await reader.get("counter"));
      assert.ok(now >= seen && now >= acknowledged && now <= tried, `after ${seen}, the counter is ${now}; ${acknowledged} to ${tried} expected`);
      seen = now;
    } catch (e) {
      if (!passing(e)) throw e;
      await new Promise((r) => setTimeout(r, 20));
    }
  }
}

(async () => {
  await run(ProtocolVersion.RESP2);
  await run(ProtocolVersion.RESP3);
  console.log("valkey-glide: ok");
})().catch((e) => {
  console.error(e);
  process.exit(1);
});
