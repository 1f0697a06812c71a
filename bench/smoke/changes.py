"""Usage: python3 changes.py PORT [SECONDS]   (with the package redis installed)

Keeps an SQL table equal to the keys user:*, while those change, the servers may die, and the program that follows is killed again and again.
That program is the one in docs/develop/change-streams.md.
"""
import random
import sqlite3
import subprocess
import sys
import tempfile
import time

import redis
from programs import command

r = redis.Redis(port=int(sys.argv[1]), decode_responses=True)


def write(n):
    key, other = (f"user:{random.randrange(200)}" for _ in range(2))
    kind = random.randrange(10)
    if kind == 0:
        r.delete(key)
    elif kind == 1:
        r.set(key, "x" * random.randrange(9000))
    elif kind == 2:
        r.set(key, n, px=random.randrange(1, 300))
    elif kind == 3 and r.exists(key):
        r.rename(key, other)
    elif kind == 4 and n % 1000 < 10:
        r.flushdb()
    else:
        r.pipeline().set(key, n).append(other, "+").execute()


def attempt(f, *args):
    """Tries until the servers are there. A write may run twice."""
    end = time.monotonic() + 30
    while True:
        try:
            return f(*args)
        except redis.RedisError as e:
            if "no such key" in str(e):  # it has expired
                return None
            if time.monotonic() > end:
                raise
            time.sleep(0.02)


def table(place):
    db = sqlite3.connect(f"{place}/users.db")
    exists = db.execute("SELECT 1 FROM sqlite_master WHERE name = 'users'").fetchone()  # a slow machine is not that far
    return dict(db.execute("SELECT key, value FROM users")) if exists else {}


def main():
    begin = lambda: subprocess.Popen(command("follow.py", sys.argv[1], place), cwd=place, stderr=subprocess.DEVNULL)
    with tempfile.TemporaryDirectory() as place:
        follower, n, killed = begin(), 0, 0
        end = time.monotonic() + (float(sys.argv[2]) if len(sys.argv) > 2 else 3)
        while time.monotonic() < end:
            n += 1
            attempt(write, n)
            if random.randrange(500) == 0 or follower.poll() is not None:
                follower.kill()
                follower.wait()
                follower, killed = begin(), killed + 1
        time.sleep(0.5)  # the last keys expire
        want = {key: r.get(key) for key in attempt(r.keys, "user:*")}
        end = time.monotonic() + 30
        while (got := table(place)) != want:
            assert time.monotonic() < end, f"{len(want)} keys, and the table has other {set(got.items()) ^ set(want.items())}"
            if follower.poll() is not None:
                follower = begin()
            time.sleep(0.05)
        follower.kill()
        follower.wait()
        attempt(r.delete, "changes")
        print("changes-redis-py: ok,", len(want), "keys after", n, "writes; the program was killed", killed, "times")


main()
