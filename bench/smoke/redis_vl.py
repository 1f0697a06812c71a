"""Usage: python3 redis_vl.py PORT [SECONDS]   (with the package redisvl installed)

The kinds of query that redisvl sends as FT.SEARCH, FT.AGGREGATE and FT.HYBRID, on hashes and JSON, its semantic cache,
its router and its message history. With SECONDS, answers are cached for so long, and each must be found as soon as it
is acknowledged. The router, the hybrid queries and the updates by a filter are repeated meanwhile.
"""
import hashlib
import sys
import time
import warnings

try:
    import redisvl
except ImportError:
    print("skipped: there is no redisvl: install Python 3.14, or name a Python that has it in REDISVL_PYTHON")
    sys.exit()
import redis
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest, Asc, Cursor
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import (AggregateHybridQuery, AggregationQuery, CountQuery, FilterQuery, HybridQuery,
                           MultiVectorQuery, TextQuery, Vector, VectorQuery, VectorRangeQuery)
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer
from redisvl.utils.vectorize import CustomVectorizer

warnings.filterwarnings("ignore", ".*experimental")  # redis-py says so of FT.HYBRID
URL = f"redis://127.0.0.1:{sys.argv[1]}"
SECONDS = float(sys.argv[2]) if len(sys.argv) > 2 else 0
ANIMALS = [
    {"name": "fox", "about": "red fox", "kind": "wild", "legs": 4, "at": "13.4,52.5"},
    {"name": "cub", "about": "red fox in a den", "kind": "wild", "legs": 4, "at": "2.3,48.9"},
    {"name": "hen", "about": "red hen", "kind": "tame", "legs": 2, "at": "13.5,52.4"},
    {"name": "whale", "about": "blue whale", "kind": "wild", "legs": 0, "at": "-30,40"},
]


def embed(text, **_):
    """Each word has a direction of its own, and a text is their sum."""
    words = [hashlib.shake_128(word.encode()).digest(384) for word in text.split()]
    return [sum(b / 255 - 0.5 for b in column) for column in zip(*words)]


def same(got, want):
    assert got == want, f"got {got}, want {want}"


def animals(storage, algorithm, dtype):
    attrs = {"dims": 384, "algorithm": algorithm, "datatype": dtype, "distance_metric": "cosine"}
    kinds = {"name": "tag", "about": "text", "kind": "tag", "legs": "numeric", "at": "geo"}
    fields = [{"name": name, "type": kind} for name, kind in kinds.items()] + [{"name": "v", "type": "vector", "attrs": attrs}]
    schema = {"index": {"name": "animals", "prefix": "animal", "storage_type": storage}, "fields": fields}
    index = SearchIndex.from_dict(schema, redis_url=URL)
    index.create()
    stored = (lambda v: v) if storage == "json" else (lambda v: array_to_buffer(v, dtype))
    index.load([{**animal, "v": stored(embed(animal["about"]))} for animal in ANIMALS], id_field="name")
    return index


def queries(storage, algorithm, dtype):
    index = animals(storage, algorithm, dtype)

    def near(kind=VectorQuery, **options):
        return kind(embed("red fox"), "v", return_fields=["name"], dtype=dtype, **options)

    def finds(query, names):
        same(" ".join(hit["name"] for hit in index.query(query)), names)

    finds(near(num_results=3), "fox cub hen")
    finds(near(sort_by="legs", num_results=3, filter_expression=Tag("name") != "cub"), "whale hen fox")
    finds(near(filter_expression=(Tag("kind") == "wild") & (Num("legs") < 4)), "whale")
    finds(near(filter_expression=(Text("about") % "den") | (Tag("kind") == "tame")), "cub hen")
    finds(near(filter_expression=Geo("at") == GeoRadius(13, 52, 200, "km")), "fox hen")
    finds(near(filter_expression=Num("legs") >= 2, hybrid_policy="BATCHES", batch_size=2), "fox cub hen")
    finds(near(VectorRangeQuery, distance_threshold=0.7), "fox cub hen")
    finds(near(VectorRangeQuery, distance_threshold=0.7, filter_expression=Num("legs") == 2), "hen")
    if algorithm == "hnsw":
        finds(near(ef_runtime=50, num_results=1), "fox")
        finds(near(VectorRangeQuery, distance_threshold=0.1, epsilon=0.05), "fox")
    finds(FilterQuery(Tag("kind") == "wild", return_fields=["name"], sort_by="legs", num_results=1), "whale")
    finds(TextQuery("hen", "about", return_fields=["name"], stopwords=None), "hen")
    same(index.query(CountQuery(Num("legs") > 0)), 3)
    assert abs(float(index.query(near())[0]["vector_distance"])) < 1e-5
    same([len(page) for page in index.paginate(near(), page_size=3)], [3, 1])
    same([len(hits) for hits in index.batch_query([near(num_results=1), near(num_results=2)])], [1, 2])
    same(SearchIndex.from_existing("animals", redis_url=URL).schema.fields["v"].attrs.dims, 384)
    aggregations(index, dtype)
    update(index, "renamed")
    same(index.clear(), 4)
    index.delete()


def aggregations(index, dtype):
    def finds(query, names):
        same(" ".join(hit["name"] for hit in index.query(query)), names)

    def mixed(kind, **options):
        """The hen is first by its words, and third by its vector."""
        return kind("hen", "about", embed("red fox"), "v", dtype=dtype, return_fields=["name"], stopwords=None,
                    **{"num_results": 3, **options})

    finds(mixed(AggregateHybridQuery, alpha=0.1), "hen fox cub")
    finds(mixed(AggregateHybridQuery, alpha=1.0, filter_expression=Tag("name") != "fox"), "cub hen whale")
    finds(mixed(HybridQuery, combination_method="RRF", rrf_window=1), "fox hen")
    finds(mixed(HybridQuery, combination_method="LINEAR", linear_alpha=0.9), "hen fox cub")
    finds(mixed(HybridQuery, combination_method="LINEAR", linear_alpha=0.01, vector_search_method="KNN",
                filter_expression=Tag("kind") == "wild"), "fox cub whale")
    best, = index.query(mixed(HybridQuery, vector_search_method="RANGE", range_radius=0.1, combination_method="LINEAR",
                              linear_alpha=0.25, num_results=1, yield_text_score_as="words",
                              yield_vsim_score_as="near", yield_combined_score_as="both"))
    same((best["name"], *(round(float(best[name]), 3) for name in ("words", "near", "both"))), ("fox", 0, 1, 0.75))
    finds(MultiVectorQuery([Vector(vector=embed("red hen"), field_name="v", dtype=dtype, weight=0.2),
                            Vector(vector=embed("blue whale"), field_name="v", dtype=dtype, weight=0.8)],
                           return_fields=["name"], num_results=2), "whale hen")
    report = AggregationQuery("*").group_by("@kind", reducers.count().alias("n"), reducers.sum("@legs").alias("sum"))
    same([b" ".join(row) for row in index.aggregate(report.sort_by(Asc("@n"))).rows],
         [b"kind tame n 1 sum 2", b"kind wild n 3 sum 8"])


def update(index, name):
    """Changes the wild animals, whose keys come from a cursor."""
    wild = Tag("kind") == "wild"
    if hasattr(index, "update_by_filter"):
        same(index.update_by_filter(wild, {"name": name}, batch_size=1).processed, 3)
        same(index.query(CountQuery(Tag("name") == name)), 3)
        return
    page = index.aggregate(AggregateRequest(str(wild)).load("__key").cursor(count=1))  # an older redisvl
    rows = page.rows
    while page.cursor.cid:
        page = index.aggregate(Cursor(page.cursor.cid))
        rows += page.rows
    same(sorted(key for _, key in rows), [b"animal:cub", b"animal:fox", b"animal:whale"])


def router():
    routes = [Route(name="foxes", references=["red fox", "fox den"], distance_threshold=0.6),
              Route(name="whales", references=["blue whale"], distance_threshold=0.6)]
    return SemanticRouter("topics", routes, vectorizer=CustomVectorizer(embed), redis_url=URL)


def routing(topics):
    same([topics(text).name for text in ("red fox den", "a blue whale", "green tea")], ["foxes", "whales", None])
    same([match.name for match in topics.route_many("red fox blue whale whale", max_k=2)][:1], ["whales"])


def cache():
    answers = SemanticCache("answers", vectorizer=CustomVectorizer(embed), redis_url=URL, distance_threshold=0.2, ttl=600,
                            filterable_fields=[{"name": "user", "type": "tag"}])
    key = answers.store("where does the red fox live", "in a den", metadata={"model": "none"}, filters={"user": "ann"})
    hit, = answers.check("where does the fox live")
    same((hit["response"], hit["metadata"]), ("in a den", {"model": "none"}))
    same(answers.check("what do whales eat"), [])
    same(answers.check("where does the fox live", filter_expression=Tag("user") == "bob"), [])
    answers.drop(keys=[key])
    same(answers.check("where does the red fox live"), [])
    return answers


def history():
    chat = SemanticMessageHistory("chat", vectorizer=CustomVectorizer(embed), redis_url=URL)
    chat.store("where does the fox live", "a den is its home")
    chat.store("what do whales eat", "krill mostly")
    same([m["content"] for m in chat.get_recent(top_k=2)], ["what do whales eat", "krill mostly"])
    same([m["content"] for m in chat.get_relevant("where does the red fox live")], ["where does the fox live"])
    chat.drop()
    same(len(chat.messages), 3)
    chat.delete()


def insist(call):
    """Retries after the errors that docs/reference/errors.md allows during a failover."""
    while True:
        try:
            return call()
        except Exception as error:  # redisvl wraps those of redis-py
            causes = (error, error.__cause__, error.__context__)
            if not SECONDS or not any(isinstance(e, (redis.ConnectionError, redis.exceptions.MasterDownError))
                                      or "UNCERTAIN" in str(e) or "Cursor not found" in str(e) for e in causes):
                raise
            time.sleep(0.02)


def check_all():
    redis.Redis.from_url(URL).flushdb()
    queries("hash", "flat", "float32")
    queries("json", "hnsw", "float64")
    queries("hash", "hnsw", "bfloat16")
    queries("json", "flat", "float16")
    history()
    topics = router()
    routing(topics)
    return cache(), topics, animals("hash", "flat", "float32")


answers, topics, zoo = insist(check_all)
n, end = 0, time.monotonic() + SECONDS
while time.monotonic() < end:
    n += 1
    insist(lambda: answers.store(f"question {n}", f"answer {n}"))
    same([hit["response"] for hit in insist(lambda: answers.check(f"question {n}"))], [f"answer {n}"])
    insist(lambda: routing(topics))
    insist(lambda: aggregations(zoo, "float32"))
    insist(lambda: update(zoo, f"renamed{n}"))
    for animal in ANIMALS:
        insist(lambda: zoo.client.hset(zoo.key(animal["name"]), "name", animal["name"]))
same(insist(lambda: answers.index.query(CountQuery("*"))), n)
print(f"redisvl {redisvl.__version__}: ok")
