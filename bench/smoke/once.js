// Usage: node once.js PORT [SECONDS]   (in a directory where ioredis is installed)
//
// Counts by ONCE, with the class in docs/develop/retries.md. The servers may die: each call runs once all the same.
const Redis = require("ioredis");
const assert = require("node:assert/strict");
const Once = require("./page/once.js");

(async () => {
  const redis = new Redis({ port: process.argv[2], commandTimeout: 5000 });
  redis.on("error", () => {}); // it connects again
  const once = new Once(redis);
  await once.run("DEL", "once-ioredis");
  const end = Date.now() + 1000 * (process.argv[3] || 0);
  let n = 0;
  while (n < 100 || Date.now() < end) {
    const replies = await Promise.all([1, 2, 3].map(() => once.run("INCR", "once-ioredis")));
    assert.deepEqual(replies.sort((a, b) => a - b), [n + 1, n + 2, n + 3]);
    n += 3;
  }
  once.session = "0".repeat(30); // as if the session had expired
  await assert.rejects(once.run("INCR", "once-ioredis"), /NOSESSION/);
  assert.equal(await once.run("INCR", "once-ioredis"), n + 1);
  redis.disconnect();
  console.log(`once-ioredis: ok, ${n} calls`);
})().catch((e) => {
  console.error(e);
  process.exit(1);
});
