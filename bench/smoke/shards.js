// Usage: node shards.js ioredis|redis cluster|plain PORT SECONDS   (in a directory where the library is installed)
//
// Prints "ready", writes keys and reads them again, with the library's defaults, for so many seconds. A write that had its reply must be there, and the only
// errors are those that docs/reference/errors.md allows.
const [library, how, port, seconds] = process.argv.slice(2);
const documented = /UNCERTAIN|MASTERDOWN|LOADING|ECONNREFUSED|ECONNRESET|EPIPE|Socket closed|Connection is closed|reconnect|Disconnects client/i;

const clients = {
  ioredis: {
    cluster: () => new (require("ioredis").Cluster)([{ host: "127.0.0.1", port: Number(port) }]),
    plain: () => new (require("ioredis"))(Number(port), "127.0.0.1"),
  },
  redis: {
    cluster: () => require("redis").createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] }),
    plain: () => require("redis").createClient({ url: `redis://127.0.0.1:${port}` }),
  },
};

async function main() {
  const c = clients[library][how]();
  c.on("error", (e) => console.error("event:", e.message));
  if (library === "redis") await c.connect();
  await c.set("ready", 1);
  console.log("ready");
  const end = Date.now() + seconds * 1000;
  const written = [];
  let errors = 0;
  const worker = async (w) => {
    for (let i = 0; Date.now() < end; i++) {
      const key = `${library}:${how}:${w}:${i}`;
      try {
        await c.set(key, key);
        written.push(key);
        const got = await c.get(key);
        if (got !== key) throw new Error(`${key} is ${got} right after it was written`);
      } catch (e) {
        if (!documented.test(e.message)) throw e;
        errors++;
      }
      await new Promise((r) => setTimeout(r, 10));
    }
  };
  await Promise.all(Array.from({ length: 5 }, (_, w) => worker(w)));
  for (const key of written) {
    let got;
    while (got === undefined) {
      got = await c.get(key).catch((e) => {
        if (!documented.test(e.message)) throw e;
      });
    }
    if (got !== key) throw new Error(`${key} is lost`);
  }
  console.log(`${written.length} writes, ${errors} errors`);
  process.exit();
}

main().catch((e) => {
  console.error(e);
  process.exit(1);
});
