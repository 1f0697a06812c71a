"""Usage: python3 once.py PORT [SECONDS]   (with the package redis installed)

Counts by ONCE, with the class in docs/develop/retries.md. The servers may die: each call runs once all the same.
"""
import sys
import time

import redis
from page.once import Once

server = redis.Redis(port=int(sys.argv[1]))
once = Once([server])
end = time.monotonic() + (float(sys.argv[2]) if len(sys.argv) > 2 else 0)
once("DEL", "once-redis-py")
n = 0
while n < 100 or time.monotonic() < end:
    n += 1
    reply = once("INCR", "once-redis-py")
    assert reply == n, f"call {n} has the reply {reply}"

once.session = "0" * 30  # as if the session had expired
try:
    once("INCR", "once-redis-py")
    sys.exit("a write in an expired session has succeeded")
except redis.ResponseError as e:
    assert str(e).startswith("NOSESSION "), e
assert once("INCR", "once-redis-py") == n + 1
print("once-redis-py: ok,", n, "calls")
