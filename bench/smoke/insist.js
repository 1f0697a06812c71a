// What the programs of documents and search share.
const long = Number(process.argv[3] || 0) * 1000;

// Errors that docs/reference/errors.md allows during a failover.
const passing = (e) => /^(UNCERTAIN|MASTERDOWN|LOADING)|Socket closed|ECONN|EPIPE/.test(e.message);

// insist calls f again after such an error.
async function insist(f) {
  for (;;) {
    try {
      return await f();
    } catch (e) {
      if (!long || !passing(e)) throw e;
      await new Promise((r) => setTimeout(r, 20));
    }
  }
}

// connect returns a client of node-redis. Without a listener for errors, the loss of a connection ends the process.
async function connect(createClient, options) {
  const client = createClient({ url: `redis://127.0.0.1:${process.argv[2]}`, ...options });
  await client.on("error", () => {}).connect(); // calls tell their own errors
  return client;
}

// versionOf returns the node-redis that a library has brought along.
const versionOf = (library) => require(require.resolve("redis", { paths: [require.resolve(library)] }));

function main(name, run) {
  run().then(
    () => console.log(`${name}: ok`),
    (e) => {
      console.error(e);
      process.exit(1);
    },
  );
}

module.exports = { long, insist, connect, versionOf, main };
