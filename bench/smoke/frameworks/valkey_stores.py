"""Usage: python3 valkey_stores.py PORT

The Valkey stores of LangGraph and Mem0 must return the nearest of 200 documents first, in each of 50 queries. Both
stores rely on the order of the reply, and Mem0 sends neither DIALECT nor parentheses around its filter.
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


def embed(text):
    """Returns a fixed vector. The vector of "about X" is near that of X."""
    generator = random.Random(text)
    vector = [generator.gauss(0, 1) for _ in range(DIMENSIONS)]
    if text.startswith("about "):
        return [x + noise / 4 for x, noise in zip(embed(text.removeprefix("about ")), vector)]
    return vector


def check(name, search):
    """Checks the results of search, which returns the names of five documents for a query."""
    results = {target: search("about " + target) for target in TARGETS}
    right = sum(len(found) == 5 and found[0] == target for target, found in results.items())
    print(f"{name}: the nearest document is first in {right} of {len(TARGETS)} queries")
    assert right == len(TARGETS), results


def check_langgraph():
    index = {"dims": DIMENSIONS, "embed": lambda texts: [embed(text) for text in texts], "fields": ["text"]}
    with ValkeyStore.from_conn_string(URL, index=index) as store:
        store.setup()
        for name in DOCUMENTS:
            store.put(("notes",), name, {"text": name})
        check("LangGraph", lambda query: [item.key for item in store.search(("notes",), query=query, limit=5)])


def check_mem0():
    store = ValkeyDB(URL, "memories", DIMENSIONS)
    owner = {"user_id": "ann", "agent_id": "bot"}
    store.insert([embed(name) for name in DOCUMENTS], [{"data": name, **owner} for name in DOCUMENTS], DOCUMENTS)
    check("Mem0", lambda query: [hit.id for hit in store.search(query, embed(query))])

    # The filter must keep out this document, which is the nearest one for the first query.
    store.insert([embed("about " + TARGETS[0])], [{"data": "other", "user_id": "ann", "agent_id": "cat"}], ["other"])
    check("Mem0 with a filter", lambda query: [hit.id for hit in store.search(query, embed(query), filters=owner)])


valkey.from_url(URL).flushdb()
check_langgraph()
check_mem0()
