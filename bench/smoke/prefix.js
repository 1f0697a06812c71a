// Usage: node prefix.js PORT   (in a directory where ioredis is installed)
//
// Checks the description of keyPrefix in docs/develop/clients.md, and that its workaround works.
const Redis = require("ioredis");
const assert = require("node:assert/strict");
const Once = require("./page/once.js");

(async () => {
  const redis = new Redis({ port: process.argv[2], keyPrefix: "app:" });
  const plain = redis.duplicate({ keyPrefix: "" });
  await plain.flushdb();
  await redis.call("LOCK", "lock", 60000);
  await new Once(redis).run("INCR", "count");
  await redis.call("FOXTAIL", "CHANGES", "changes", "MATCH", "none");
  assert.deepEqual((await plain.keys("*")).sort(), ["changes", "count", "lock"]);
  await plain.del("changes", "count", "lock");

  const token = await plain.call("LOCK", "app:lock", 60000);
  await new Once(plain).run("INCR", "app:count");
  assert.deepEqual(await redis.mget("lock", "count"), [String(token), "1"]);
  assert.equal(await plain.call("DELIFEQ", "app:lock", token), 1);
  await Promise.all([redis.quit(), plain.quit()]);
  console.log("keyPrefix: ok");
})().catch((e) => {
  console.error(e);
  process.exit(1);
});
