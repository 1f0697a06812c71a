"""Usage: python3 valkey_stores.py PORT

The Valkey stores of LangGraph and Mem0 must return the nearest of 200 documents first, in each of 50 queries. Both
stores rely on the order of the reply, and Mem0 sends neither DIALECT nor parentheses around its filter. Both
leave some punctuation in a tag unescaped, so the namespaces and users include slashes and UUIDs.
"""
import os
import random
import sys
import tempfile

# The libraries read these variables when they are imported. They must neither send telemetry nor look for credentials.
MEM0_DIR = tempfile.TemporaryDirectory()
os.environ.update(MEM0_TELEMETRY="False", MEM0_DIR=MEM0_DIR.name, LANGSMITH_TRACING="false",
                  AWS_EC2_METADATA_DISABLED="true", AWS_ACCESS_KEY_ID="none", AWS_SECRET_ACCESS_KEY="none")

import valkey
from langgraph_checkpoint_aws import ValkeyStore
from mem0.vector_stores.valkey import ValkeyDB

URL = f"valkey://127.0.0.1:{sys.argv[1]}"
DIMENSIONS = 64
DOCUMENTS = [f"note{i}" for i in range(200)]
TARGETS = DOCUMENTS[::4]
UUID = "3f2b8c1e-7a4d-4e9b-b1c5-0d6e2a9f7c13"
NAMESPACES = [("notes",), ("memories", "ann"), ("memories", UUID), ("users", "acme/ann", "trips")]
USERS = ["ann", UUID, "acme/ann"]


def query_for(document):
    """Returns a text that shares no word with the document, because LangGraph compares words after a failed query."""
    return "?" + document[::-1]


def embed(text):
    """Returns a fixed vector. The vector of query_for(X) is near that of X."""
    generator = random.Random(text)
    vector = [generator.gauss(0, 1) for _ in range(DIMENSIONS)]
    if text.startswith("?"):
        return [x + noise / 4 for x, noise in zip(embed(text[1:][::-1]), vector)]
    return vector


def is_right(name, search):
    """Checks the results of search, which returns the names of five documents for a query."""
    results = {target: search(query_for(target)) for target in TARGETS}
    right = sum(len(found) == 5 and found[0] == target for target, found in results.items())
    print(f"{name}: the nearest document is first in {right} of {len(TARGETS)} queries")
    return right == len(TARGETS)


def check_langgraph():
    """Yields whether the queries are right, for each namespace."""
    index = {"dims": DIMENSIONS, "embed": lambda texts: [embed(text) for text in texts], "fields": ["text"]}
    with ValkeyStore.from_conn_string(URL, index=index) as store:
        store.setup()
        # The namespace must keep out this document, which is the nearest one for the first query.
        store.put(("memories", "bob"), "other", {"text": query_for(TARGETS[0])})
        for namespace in NAMESPACES:
            for name in DOCUMENTS:
                store.put(namespace, name, {"text": name})
            yield is_right(f"LangGraph in {namespace}",
                           lambda query: [item.key for item in store.search(namespace, query=query, limit=5)])


def check_mem0():
    """Yields whether the queries are right, without a filter and for each user."""
    store = ValkeyDB(URL, "memories", DIMENSIONS)

    def insert(owner, texts):
        ids = [f"{owner['user_id']}:{owner['agent_id']}:{text}" for text in texts]
        store.insert([embed(text) for text in texts], [{"data": text, **owner} for text in texts], ids)

    def search(query, owner=None):
        return [hit.id.rsplit(":", 1)[1] for hit in store.search(query, embed(query), filters=owner)]

    insert({"user_id": "bob", "agent_id": "bot"}, DOCUMENTS)
    yield is_right("Mem0", search)

    # The filter must keep out these documents, which are the nearest ones for the first query.
    insert({"user_id": "ann", "agent_id": "cat"}, [query_for(TARGETS[0])])
    insert({"user_id": "acme ann", "agent_id": "bot"}, [query_for(TARGETS[0])])
    for user in USERS:
        owner = {"user_id": user, "agent_id": "bot"}
        insert(owner, DOCUMENTS)
        yield is_right(f"Mem0 for {user}", lambda query: search(query, owner))


valkey.from_url(URL).flushdb()
if not all([*check_langgraph(), *check_mem0()]):
    sys.exit("a store has returned wrong documents")
