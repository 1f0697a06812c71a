// Usage: node documents.js PORT [SECONDS]   (in a directory where redis is installed)
//
// The helpers of node-redis for JSON and search, over RESP2 and RESP3. With SECONDS, documents are added for so long,
// and each search must find all that were acknowledged.
const { createClient } = require("redis");
const assert = require("node:assert/strict");
const { long, insist, connect, main } = require("./insist.js");

const same = (got, want) => assert.deepEqual(JSON.parse(JSON.stringify(got)), want); // whatever the prototypes are

async function json({ json }) {
  const doc = { name: "fox", n: 1, on: true, list: [1, 2], in: { n: 2.5 } };
  assert.equal(await json.set("doc", "$", doc), "OK");
  assert.equal(await json.set("doc", "$", {}, { condition: "NX" }), null);
  same(await json.get("doc"), doc);
  same(await json.get("doc", { path: ["$.name", "$..n"] }), { "$.name": ["fox"], "$..n": [1, 2.5] });
  same(await json.numIncrBy("doc", "$..n", 2), [3, 4.5]);
  same(await json.arrAppend("doc", "$.list", 3, "x"), [4]);
  same(await json.arrIndex("doc", "$.list", "x"), [3]);
  same(await json.arrPop("doc", { path: "$.list" }), ["x"]);
  same(await json.strAppend("doc", "tail", { path: "$.name" }), [7]);
  same(await json.toggle("doc", "$.on"), [0]);
  same(await json.type("doc", { path: "$.list" }), ["array"]);
  same(await json.objKeys("doc", { path: "$.in" }), [["n"]]);
  assert.equal(await json.merge("doc", "$", { in: null, more: 1 }), "OK");
  assert.equal(await json.del("doc", { path: "$.list" }), 1);
  await json.mSet([{ key: "other", path: "$", value: { n: 9 } }]);
  same(await json.mGet(["doc", "other", "none"], "$.n"), [[3], [9], null]);
  same(await json.get("doc"), { name: "foxtail", n: 3, on: false, more: 1 });
}

async function search(c) {
  const schema = {
    "$.title": { type: "TEXT", AS: "title" },
    "$.tags[*]": { type: "TAG", AS: "tag" },
    "$.price": { type: "NUMERIC", AS: "price", SORTABLE: true },
  };
  const items = [
    { title: "running shoes", tags: ["new", "sport"], price: 30 },
    { title: "shoes that run and run", tags: ["sport"], price: 20 },
    { title: "a book", tags: ["new"], price: 10 },
  ];
  await c.json.set("item:0", "$", items[0]);
  assert.equal(await c.ft.create("items", schema, { ON: "JSON", PREFIX: "item:" }), "OK");
  await assert.rejects(c.ft.create("items", schema, { ON: "JSON" }), /Index already exists/);
  for (const i of [1, 2]) await c.json.set(`item:${i}`, "$", items[i]);
  const ids = async (...args) => (await c.ft.search("items", ...args)).documents.map((d) => d.id);
  same((await c.ft.search("items", "book")).documents, [{ id: "item:2", value: items[2] }]);
  same(await ids("@title:run", { SORTBY: "price" }), ["item:1", "item:0"]);
  same(await ids("@tag:{$tag} @price:[$from +inf]", { PARAMS: { tag: "new", from: 15 } }), ["item:0"]);
  const page = await c.ft.search("items", "*", { SORTBY: "price", RETURN: "title", LIMIT: { from: 0, size: 1 } });
  same([page.total, page.documents[0].value.title], [3, "a book"]);
  same((await c.ft.searchNoContent("items", "-@tag:{new}")).documents, ["item:1"]);
  const info = await c.ft.info("items");
  same([Number(info.num_docs), info.attributes.map((a) => a.attribute)], [3, ["title", "tag", "price"]]);
  await c.ft.aliasAdd("goods", "items");
  await c.ft.alter("items", { "$.tags[0]": { type: "TAG", AS: "first" } });
  assert.equal((await c.ft.search("goods", "@first:{sport}")).total, 1);
  same(await c.ft._list(), ["items"]);
  await c.ft.dropIndex("items", { DD: true });
  assert.equal(await c.exists("item:0"), 0);
  await assert.rejects(c.ft.search("items", "*"), /no such index/i);
  assert.ok((await c.moduleList()).some((m) => m.name === "search" && m.ver >= 20810));
}

async function goOn(c) {
  await c.ft.create("log", { "$.n": { type: "NUMERIC", AS: "n" } }, { ON: "JSON", PREFIX: "log:" });
  for (let n = 1, end = Date.now() + long; Date.now() < end; n++) {
    await insist(() => c.json.set(`log:${n}`, "$", { n }));
    const found = await insist(() => c.ft.search("log", "*", { SORTBY: { BY: "n", DIRECTION: "DESC" } }));
    same([found.total, found.documents[0].id], [n, `log:${n}`]);
  }
}

main("documents-node-redis", async () => {
  for (const RESP of [2, 3]) {
    const c = await connect(createClient, { RESP });
    await c.flushDb();
    await json(c);
    await search(c);
    if (long && RESP === 3) await goOn(c);
    await c.close();
  }
});
