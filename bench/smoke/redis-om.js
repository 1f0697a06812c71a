// Usage: node redis-om.js PORT [SECONDS]   (in a directory where redis-om is installed)
//
// Entities as documents and as hashes, with each type of field and each kind of search. With SECONDS, entities are
// saved and changed for so long, and each search must find what was acknowledged before it.
const { Repository, Schema, EntityId } = require("redis-om");
const assert = require("node:assert/strict");
const { long, insist, connect, versionOf, main } = require("./insist.js");

const fields = {
  name: { type: "string" },
  about: { type: "text", sortable: true },
  tags: { type: "string[]" },
  price: { type: "number", sortable: true },
  stock: { type: "number" },
  open: { type: "boolean" },
  since: { type: "date" },
  place: { type: "point" },
};
const shop = (name, about, tags, price, open, year, longitude, latitude) => ({
  name, about, tags, price, stock: 100 - price, open, since: new Date(Date.UTC(year, 0)), place: { longitude, latitude },
});
const shops = {
  a: shop("Red Fox", "running shoes for the city", ["shoes", "sport"], 30, true, 2001, 13.4, 52.52),
  b: shop("Blue-Tail & Co.", "boots and shoes for hiking", ["shoes", "out door"], 80.5, false, 2010, 13.45, 52.5),
  c: shop("Green", "books about foxes that run", ["books"], 12, true, 2020, 2.35, 48.85),
};

async function entities(client, dataStructure) {
  const repository = new Repository(new Schema(`shop${dataStructure}`, fields, { dataStructure }), client);
  await repository.createIndex();
  await repository.createIndex();
  for (const [id, entity] of Object.entries(shops)) await repository.save(id, entity);
  assert.deepEqual(Object.fromEntries(Object.entries(await repository.fetch("b"))), shops.b);

  const where = (field) => repository.search().where(field);
  const ids = async (search) => (await search.return.all()).map((e) => e[EntityId]).join("");
  const finds = async (search, want) => assert.equal([...(await ids(search))].sort().join(""), want, search.query);
  await finds(repository.search(), "abc");
  await finds(where("name").equals("Blue-Tail & Co."), "b");
  await finds(where("name").equals("red fox"), "a");
  await finds(where("name").not.equals("Green"), "ab");
  await finds(where("tags").containsOneOf("out door", "books"), "bc");
  await finds(where("price").between(12, 30), "ac");
  await finds(where("price").gt(30), "b");
  await finds(where("open").true().and("tags").contains("shoes"), "a");
  await finds(where("open").false().or("price").lt(20), "bc");
  await finds(where("since").after(new Date(Date.UTC(2005, 0))), "bc");
  await finds(where("place").inRadius((circle) => circle.origin(13.4, 52.5).radius(20).km), "ab");
  await finds(where("about").matches("run"), "ac");
  await finds(where("about").matches("hik*"), "b");
  await finds(where("about").matchesExactly("running shoes"), "a");
  await finds(where("about").matches("citty", { fuzzyMatching: true }), "a");
  await finds(repository.searchRaw("@tags:{shoes} -@price:[0 50]"), "b");
  assert.equal(await ids(repository.search().sortDescending("price")), "bac");
  assert.equal(await ids(repository.search().sortAscending("about")), "cba");
  assert.equal(await repository.search().return.minId("stock"), "b");
  assert.equal(await where("tags").contains("shoes").return.count(), 2);
  assert.deepEqual(await repository.search().sortBy("price").return.pageOfIds(1, 2), ["a", "b"]);
  assert.deepEqual(Object.fromEntries(Object.entries(await where("price").eq(12).return.first())), shops.c);

  await repository.remove("a");
  await repository.expire("b", 0);
  await finds(repository.search(), "c");

  // Another schema replaces the index, which then has the entities that were there before it.
  const changed = new Schema(`shop${dataStructure}`, { stock: fields.stock }, { dataStructure, useStopWords: "OFF" });
  const again = new Repository(changed, client);
  await again.createIndex();
  await finds(again.search().where("stock").eq(88), "c");
  await again.dropIndex();
  await again.dropIndex();
}

async function goOn(client) {
  const repository = new Repository(new Schema("order", { n: { type: "number" }, state: { type: "string" } }), client);
  await repository.createIndex();
  const count = (state) => insist(() => repository.search().where("state").equals(state).return.count());
  let n = 0;
  for (const end = Date.now() + long; Date.now() < end; n++) {
    await insist(() => repository.save(`${n}`, { n, state: "new" }));
    assert.deepEqual(await insist(() => repository.search().where("n").gte(n).return.allIds()), [`${n}`]);
    await insist(() => repository.save(`${n}`, { n, state: "paid" }));
    assert.deepEqual([await count("new"), await count("paid")], [0, n + 1]);
  }
}

main("redis-om", async () => {
  const client = await connect(versionOf("redis-om").createClient);
  await client.flushDb();
  await entities(client, "JSON");
  await entities(client, "HASH");
  if (long) await goOn(client);
  await client.disconnect();
});
