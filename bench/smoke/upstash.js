// Usage: node upstash.js PORT [SECONDS]   (where ioredis, @upstash/redis, ratelimit, lock and @vercel/kv are installed)
//
// Libraries that speak HTTP, at the rest-port of the node at PORT. The servers may die: no count is wrong.
//
// In the test suite of @upstash/redis itself, 33 of the 36 JSON tests pass, and 3 expect Upstash's order of matches. Of
// the other tests, 753 pass, and 7 expect behaviour in which Upstash differs from Redis. Those of SEARCH.* fail.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { Redis } = require("@upstash/redis");
const { Ratelimit } = require("@upstash/ratelimit");
const { Lock } = require("@upstash/lock");
const { createClient } = require("@vercel/kv");
const Once = require("./page/once-http.js");

async function restURL() {
  const plain = new (require("ioredis"))(Number(process.argv[2]), "127.0.0.1");
  const [, port] = await plain.config("GET", "rest-port");
  plain.disconnect();
  return Number(port) ? `http://127.0.0.1:${port}` : null;
}

async function commands(redis) {
  const user = { name: "Füchsin 🦊", tags: ["a", 1, null] };
  assert.equal(await redis.set("user", user, { ex: 100 }), "OK");
  assert.deepEqual(await redis.mget("user", "none"), [user, null]);
  await redis.hset("hash", { a: 1, b: "OK" });
  assert.deepEqual(await redis.hgetall("hash"), { a: 1, b: "OK" });
  assert.deepEqual(await redis.pipeline().incr("p").incr("p").exec(), [1, 2]);
  assert.deepEqual(await redis.multi().incr("p").get("user").exec(), [3, user]);
  await assert.rejects(redis.incr("hash"), /WRONGTYPE/);
  assert.equal(await redis.createScript("return ARGV[1]").exec([], ["script"]), "script");
  const large = "x".repeat(3 << 20);
  await redis.set("large", large);
  assert.equal(await redis.get("large"), large);
  await redis.flushdb();
}

async function messages(redis) {
  const subscriber = redis.subscribe("news/today");
  const events = new (require("node:events"))();
  for (const name of ["subscribe", "message"]) subscriber.on(name, (e) => events.emit(name, e));
  await once(events, "subscribe");
  const [[got]] = await Promise.all([once(events, "message"), redis.publish("news/today", { text: "a,\nb" })]);
  assert.deepEqual(got, { channel: "news/today", message: { text: "a,\nb" } });
  await subscriber.unsubscribe();
}

// Of 100 requests at once, 25 pass.
async function limits(redis) {
  const day = "1 d";
  for (const limiter of [Ratelimit.fixedWindow(25, day), Ratelimit.slidingWindow(25, day), Ratelimit.tokenBucket(25, day, 25)]) {
    const limit = new Ratelimit({ redis, limiter, ephemeralCache: false, analytics: true, timeout: 0, prefix: `r${Math.random()}` });
    const all = await Promise.all(Array.from({ length: 100 }, () => limit.limit("user")));
    await Promise.all(all.map((r) => r.pending));
    assert.equal(all.filter((r) => r.success).length, 25);
  }
}

const isPassing = (e) => /UNCERTAIN|MASTERDOWN|LOADING|TRYAGAIN|fetch failed|terminated/.test(e.message);

// repeat calls f until the end, and returns how often it has succeeded and how often the outcome is unknown.
async function repeat(end, f) {
  let [sure, unknown] = [0, 0];
  while (sure < 50 || Date.now() < end) {
    try {
      await f();
      sure++;
    } catch (e) {
      if (!isPassing(e)) throw e;
      unknown++;
    }
  }
  return { sure, unknown };
}

async function counts(at, end) {
  const redis = new Redis(at);
  const counter = new Once(redis);
  const noRetries = new Redis({ ...at, retry: false }); // else a request that a dying node has taken counts twice
  const limit = new Ratelimit({ redis: noRetries, limiter: Ratelimit.fixedWindow(1e9, "3650 d"), timeout: 0 });
  let [n, holders] = [0, 0];
  const locked = async () => {
    const lock = new Lock({ id: "lock", redis, lease: 3000, retry: { attempts: 5000, delay: 2 } });
    assert.ok(await lock.acquire());
    assert.equal(++holders, 1, "two have the lock");
    await new Promise(setImmediate);
    holders--;
    await lock.release();
  };
  const [plain, limited] = await Promise.all([
    repeat(end, () => noRetries.incr("plain")),
    repeat(end, () => limit.limit("user")),
    repeat(end, async () => assert.equal(await counter.run("INCR", "once"), ++n)),
    repeat(end, locked),
    repeat(end, locked),
  ]);
  const used = 1e9 - (await limit.getRemaining("user")).remaining;
  for (const [got, { sure, unknown }] of [[await redis.get("plain"), plain], [used, limited]]) {
    assert.ok(sure <= got && got <= sure + unknown, `counted ${got}: ${sure} sure, ${unknown} unknown`);
  }
  assert.equal(await redis.get("once"), n);
  counter.session = "0".repeat(30); // as if the session had expired
  await assert.rejects(counter.run("INCR", "once"), /NOSESSION/);
  assert.equal(await counter.run("INCR", "once"), n + 1);
  return n;
}

(async () => {
  const end = Date.now() + 1000 * (process.argv[3] || 0);
  const at = { url: await restURL(), token: "any" };
  if (!at.url) return console.log("skipped: the server has no rest-port");
  const redis = new Redis(at);
  await redis.flushdb();
  for (const client of [redis, new Redis({ ...at, responseEncoding: "base64" }), createClient(at)]) await commands(client);
  await messages(redis);
  await limits(redis);
  console.log(`upstash: ok, ${await counts(at, end)} calls inside ONCE`);
})().catch((e) => {
  console.error(e);
  process.exit(1);
});
