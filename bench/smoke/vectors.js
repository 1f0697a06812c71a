// Usage: node vectors.js PORT [SECONDS]   (in a directory where redis is installed)
//
// The helpers of node-redis for vector fields and vector sets, over RESP2 and RESP3. With SECONDS, vectors are added to
// both for so long, and each must be found as soon as it is acknowledged.
const { createClient } = require("redis");
const assert = require("node:assert/strict");
const { long, insist, connect, main } = require("./insist.js");

const same = (got, want) => assert.deepEqual(JSON.parse(JSON.stringify(got)), want); // whatever the prototypes are
const blob = (...numbers) => Buffer.from(new Float32Array(numbers).buffer);
const field = (ALGORITHM, more) => ({ type: "VECTOR", ALGORITHM, TYPE: "FLOAT32", DIM: 2, DISTANCE_METRIC: "L2", ...more });

async function fields(c) {
  for (let i = 0; i < 5; i++) {
    await c.hSet(`hash:${i}`, { v: blob(i, 0), kind: i % 2 ? "odd" : "even" });
    await c.json.set(`json:${i}`, "$", { v: [[i, 0], [i, 9]], kind: i % 2 ? "odd" : "even" });
  }
  for (const algorithm of ["FLAT", "HNSW", "SVS-VAMANA"]) {
    await c.ft.create("hash", { v: field(algorithm), kind: "TAG" }, { PREFIX: "hash:" });
    await c.ft.create("json", { "$.v[*]": field(algorithm, { AS: "v" }), "$.kind": { type: "TAG", AS: "kind" } }, { ON: "JSON", PREFIX: "json:" });
    for (const index of ["hash", "json"]) {
      const finds = async (query, ...want) => {
        const found = await c.ft.search(index, query, { PARAMS: { b: blob(2.75, 0) }, SORTBY: "d", RETURN: "d" });
        same([found.total, ...found.documents.map((d) => `${d.id.slice(5)} ${d.value.d}`)], want);
      };
      await finds("*=>[KNN 2 @v $b AS d]", 2, "3 0.0625", "2 0.5625");
      await finds("@kind:{even}=>[KNN 2 @v $b]=>{$YIELD_DISTANCE_AS: d}", 2, "2 0.5625", "4 1.5625");
      await finds("@v:[VECTOR_RANGE 4 $b]=>{$YIELD_DISTANCE_AS: d} @kind:{odd}", 2, "3 0.0625", "1 3.0625");
      await assert.rejects(c.ft.search(index, "*=>[KNN 2 @v $b]", { PARAMS: { b: blob(1) } }), /blob size \(4\)/);
      assert.ok(Number((await c.ft.info(index)).vector_index_sz_mb) > 0);
      await c.ft.dropIndex(index);
    }
  }
}

async function sets(c) {
  assert.equal(await c.vAdd("set", [1, 0], "east", { QUANT: "NOQUANT", SETATTR: { year: 1990 } }), true);
  assert.equal(await c.vAdd("set", [0, 2], "north", { QUANT: "NOQUANT", CAS: true, EF: 50 }), true);
  assert.equal(await c.vAdd("set", [-1, 0], "west", { QUANT: "NOQUANT" }), true);
  assert.equal(await c.vAdd("set", [-1, 0], "west", { QUANT: "NOQUANT" }), false);
  same([await c.vCard("set"), await c.vDim("set"), await c.vEmb("set", "north")], [3, 2, [0, 2]]);
  const raw = await c.vEmbRaw("set", "north");
  same([raw.quantization, raw.l2Norm], ["f32", 2]);
  same(await c.vSim("set", [3, 1], { COUNT: 2 }), ["east", "north"]);
  same(await c.vSimWithScores("set", "east"), { east: 1, north: 0.5, west: 0 });
  same(await c.vSim("set", "east", { EPSILON: 0.6, TRUTH: true }), ["east", "north"]);
  assert.equal(await c.vSetAttr("set", "west", { year: 2020 }), true);
  same([await c.vGetAttr("set", "west"), await c.vGetAttr("set", "north")], [{ year: 2020 }, null]);
  same(await c.vSim("set", "east", { FILTER: ".year > 2000" }), ["west"]);
  same(await c.vRange("set", "(east", "+"), ["north", "west"]);
  same((await c.vRandMember("set", 9)).sort(), ["east", "north", "west"]);
  assert.ok(Array.isArray(await c.vLinks("set", "east")) && Array.isArray(await c.vLinksWithScores("set", "east")));
  const info = await c.vInfo("set");
  same([info["quant-type"], info["vector-dim"], info.size], ["f32", 2, 3]);
  same([await c.vRem("set", "west"), await c.vRem("set", "west")], [true, false]);
  await c.vAdd("reduced", [1, 2, 3, 4], "a", { REDUCE: 2 });
  assert.equal(await c.vDim("reduced"), 2);
}

async function goOn(c) {
  await c.ft.create("log", { v: field("HNSW", { DIM: 32 }) }, { PREFIX: "log:" });
  let n = 0;
  for (const end = Date.now() + long; Date.now() < end; n++) {
    const v = Array.from({ length: 32 }, () => Math.random() - 0.5);
    await insist(() => Promise.all([c.hSet(`log:${n}`, "v", blob(...v)), c.vAdd("log", v, `${n}`)]));
    const found = await insist(() => c.ft.searchNoContent("log", "*=>[KNN 1 @v $b]", { PARAMS: { b: blob(...v) } }));
    same([found.documents, await insist(() => c.vSim("log", v, { COUNT: 1 }))], [[`log:${n}`], [`${n}`]]);
  }
  same([await insist(() => c.vCard("log")), Number((await insist(() => c.ft.info("log"))).num_docs)], [n, n]);
}

main("vectors-node-redis", async () => {
  for (const RESP of [2, 3]) {
    const c = await connect(createClient, { RESP });
    await insist(async () => {
      await c.flushDb();
      await fields(c);
      await sets(c);
    });
    if (long && RESP === 3) await goOn(c);
    await c.close();
  }
});
