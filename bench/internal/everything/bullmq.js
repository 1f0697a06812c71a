// Runs the phases of BullMQ's job cycle for bullmq.go. Each line of input is "PORT add|process JOBS BYTES", and is
// answered with "done". The program ends with its input, or with an error.
const { Queue, Worker } = require("bullmq");
const assert = require("node:assert/strict");
const readline = require("node:readline");

const concurrency = 50;
const queues = new Map();
const connectionTo = (port) => ({ host: "127.0.0.1", port, maxRetriesPerRequest: null });

async function add(queue, jobs, bytes) {
  const data = { to: "user@example.com", body: "x".repeat(bytes) };
  let left = jobs;
  const producer = async () => {
    while (left-- > 0) await queue.add("mail", data, { attempts: 3, removeOnComplete: { count: 100 } });
  };
  await Promise.all(Array.from({ length: concurrency }, producer));
  assert.equal(await queue.getWaitingCount(), jobs);
}

async function complete(queue, jobs, port) {
  const worker = new Worker(queue.name, async () => "sent", { connection: connectionTo(port), concurrency });
  await new Promise((resolve, reject) => {
    let left = jobs;
    worker.on("completed", () => --left === 0 && resolve());
    worker.on("failed", (_, error) => reject(error));
    worker.on("error", reject);
  });
  await worker.close();
  assert.equal(await queue.getJobCountByTypes("waiting", "active", "failed"), 0);
}

(async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [port, phase, jobs, bytes] = line.split(" ").map((word) => Number(word) || word);
    if (!queues.has(port)) queues.set(port, new Queue("bench", { connection: connectionTo(port) }));
    await (phase === "add" ? add(queues.get(port), jobs, bytes) : complete(queues.get(port), jobs, port));
    console.log("done");
  }
  for (const queue of queues.values()) await queue.close();
})().catch((error) => {
  console.error(error);
  process.exit(1);
});
