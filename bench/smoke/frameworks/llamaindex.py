"""Usage: python3 llamaindex.py PORT

LlamaIndex's vector store adds, finds, filters and deletes nodes, which it keeps in hashes.
"""
import asyncio
import sys

import redis
from llama_index.core import VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.vector_stores.redis import RedisVectorStore
from redisvl.schema import IndexSchema

URL = f"redis://127.0.0.1:{sys.argv[1]}"
VECTORS = {"question": [1, 0, 0], "den": [2, 0, 0], "red fox": [3, 4, 0], "whale": [0, 0, 1]}

# The default schema has 1,536 dimensions and no fields for metadata.
SCHEMA = {
    "index": {"name": "llama_index", "prefix": "llama_index/vector", "key_separator": "_"},
    "fields": [
        {"name": "id", "type": "tag"},
        {"name": "doc_id", "type": "tag"},
        {"name": "text", "type": "text"},
        {"name": "country", "type": "tag"},
        {"name": "year", "type": "numeric"},
        {"name": "vector", "type": "vector", "attrs": {"dims": 3, "algorithm": "flat", "distance_metric": "cosine"}},
    ],
}


class FixedModel(BaseEmbedding):
    """Looks texts up in VECTORS."""

    def _get_text_embedding(self, text):
        return VECTORS[text]

    def _get_query_embedding(self, query):
        return VECTORS[query]

    async def _aget_query_embedding(self, query):
        return VECTORS[query]


def open_index():
    store = RedisVectorStore(schema=IndexSchema.from_dict(SCHEMA), redis_url=URL)
    model = FixedModel()
    # The default transformation is a sentence splitter, which can download its data.
    return VectorStoreIndex.from_vector_store(store, embed_model=model, transformations=[model])


def node(name, document, text, **metadata):
    source = {NodeRelationship.SOURCE: RelatedNodeInfo(node_id=document)}
    return TextNode(id_=name, text=text, metadata=metadata, excluded_embed_metadata_keys=list(metadata),
                    relationships=source)


def where(key, operator, value):
    return MetadataFilter(key=key, operator=operator, value=value)


def texts(index, *filters, condition="and", count=3):
    """Returns the texts that pass the filters, the nearest first."""
    combined = MetadataFilters(filters=list(filters), condition=condition) if filters else None
    retriever = index.as_retriever(similarity_top_k=count, filters=combined)
    return [found.text for found in retriever.retrieve("question")]


def same(got, want):
    assert got == want, f"got {got}, want {want}"


def check_searches(index):
    retriever = index.as_retriever(similarity_top_k=3)
    for found in retriever.retrieve("question"), asyncio.run(retriever.aretrieve("question")):
        same([(n.node_id, round(n.score, 3)) for n in found], [("n-2", 1), ("n-1", 0.6), ("n-3", 0)])
        same(found[1].metadata, {"country": "UK", "year": 2020})
        same(found[1].node.ref_doc_id, "doc-1")

    same(texts(index, count=1), ["den"])
    same(texts(index, where("doc_id", "==", "doc-2")), ["whale"])
    same(texts(index, where("country", "!=", "UK")), ["den", "whale"])
    same(texts(index, where("country", "in", ["NL", "BG"]), where("year", ">=", 2022)), ["whale"])
    same(texts(index, where("year", "<", 2021), where("country", "==", "NL"), condition="or"), ["den", "red fox"])
    same(texts(index, where("text", "text_match", "fox")), ["red fox"])
    same(texts(index, where("year", ">", 2023)), [])


def main():
    client = redis.Redis.from_url(URL)
    client.flushdb()
    open_index().insert_nodes([
        node("n-1", "doc-1", "red fox", country="UK", year=2020),
        node("n-2", "doc-1", "den", country="NL", year=2021),
        node("n-3", "doc-2", "whale", country="BG", year=2023),
    ])

    # An application that restarts finds its index.
    index = open_index()
    check_searches(index)

    index.delete_ref_doc("doc-1")
    same(texts(index), ["whale"])

    index.vector_store.delete_index()
    same(client.dbsize(), 0)


main()
