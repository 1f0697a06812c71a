// Usage: node limiter-time.js PORT...   (in a directory where rate-limiter-flexible and ioredis are installed)
//
// Times 600 rate-limited requests that are sent at once over one connection. The servers take turns, so that all see
// the same machine. It changes only keys that begin with "timed", and these expire.
const { RateLimiterRedis } = require("rate-limiter-flexible");
const Redis = require("ioredis");
const assert = require("node:assert/strict");

const [requests, users, points, rounds] = [600, 20, 25, 15];

async function time(storeClient, round) {
  const keyPrefix = `timed:${process.pid}:${round}`;
  const limiter = new RateLimiterRedis({ storeClient, keyPrefix, points, duration: 60 });
  const began = performance.now();
  const outcomes = await Promise.allSettled(Array.from({ length: requests }, (_, i) => limiter.consume(i % users)));
  const ms = performance.now() - began;
  for (const o of outcomes) if (o.reason instanceof Error) throw o.reason;
  assert.equal(outcomes.filter((o) => o.status === "fulfilled").length, users * points);
  return ms;
}

(async () => {
  const ports = process.argv.slice(2);
  assert.ok(ports.length > 0, "usage: node limiter-time.js PORT...");
  const servers = ports.map((port) => ({ port, redis: new Redis(Number(port), "127.0.0.1"), times: [] }));
  for (const s of servers) await time(s.redis, "warm");
  for (let round = 0; round < rounds; round++) {
    for (const s of servers) s.times.push(await time(s.redis, round));
  }
  for (const { port, redis, times } of servers) {
    times.sort((a, b) => a - b);
    const [least, median, most] = [0, rounds >> 1, rounds - 1].map((i) => times[i].toFixed(1));
    console.log(`port ${port}: ${requests} requests take ${median} ms (median of ${rounds}, ${least} to ${most})`);
    await redis.quit();
  }
})().catch((e) => {
  console.error(e);
  process.exit(1);
});
