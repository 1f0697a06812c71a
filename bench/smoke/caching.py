"""Usage: python3 caching.py PORT   (with the package redis installed)

Client-side caching of redis-py: a value comes from the client's memory until another client changes it, it expires, or
the database is flushed.
"""
import sys
import time

import redis

try:
    from redis.cache import CacheConfig
except ImportError:
    print("skipped: redis-py", redis.__version__, "has no client-side caching")
    sys.exit()

other = redis.Redis(port=int(sys.argv[1]))
cached = redis.Redis(port=int(sys.argv[1]), protocol=3, cache_config=CacheConfig())


def gets():
    return other.info("commandstats").get("cmdstat_get", {"calls": 0})["calls"]


def wait_for(value):
    end = time.monotonic() + 10
    while (got := cached.get("a")) != value:
        assert time.monotonic() < end, f"the cache has {got}, not {value}"
        time.sleep(0.01)


other.flushdb()
other.set("a", 1)
assert cached.get("a") == b"1"
before = gets()
assert [cached.get("a") for _ in range(100)] == [b"1"] * 100
assert gets() == before, "the reads went to the server"
other.set("a", 2)
wait_for(b"2")
other.pexpire("a", 200)
wait_for(None)
other.set("a", 3)
wait_for(b"3")
other.flushdb()
wait_for(None)
print("caching of redis-py: ok")
