"""Usage: python3 programs.py PORT   (run does that, and puts the programs into the directory page)

Runs the Python and Node.js programs of docs/develop, unchanged except for the port.
"""
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import time

import redis

page = pathlib.Path(__file__).resolve().parent / "page"


def command(name, port, place):
    """Copies a program to a directory, and returns the words that run it."""
    text = (page / name).read_text()
    assert text.count("6379") == 1, f"{name} does not name its port"
    copy = pathlib.Path(place) / name
    copy.write_text(text.replace("6379", str(port)))
    return [sys.executable if name.endswith(".py") else "node", str(copy)]


def run(name):
    done = subprocess.run(command(name, port, place), cwd=place, capture_output=True, text=True, timeout=60)
    return done.returncode, (done.stdout + done.stderr).strip()


def expect(got, want):
    assert got == want, f"{got}, not {want}"


def check_connect():
    expect(run("connect.py"), (0, "hello"))
    expect(run("connect.js"), (0, "hello"))


def check_once():
    expect(run("once.py"), (0, "100"))
    expect(run("once.js"), (0, "200"))


def check_lock():
    expect(run("lock.py"), (0, ""))
    expect(sqlite3.connect(f"{place}/reports.db").execute("SELECT body FROM report").fetchall(), [("new",)])
    expect(r.exists("report"), 0)
    r.execute_command("LOCK", "report", 60000)
    expect(run("lock.py"), (1, "another client holds the lock"))  # it waits to the end


def wait_for_table(follower, want):
    end, got = time.monotonic() + 30, None
    while got != want:
        assert follower.poll() is None, "follow.py has ended"
        assert time.monotonic() < end, f"the table has {got}"
        time.sleep(0.05)
        db = sqlite3.connect(f"{place}/users.db")
        db.text_factory = bytes
        if db.execute("SELECT 1 FROM sqlite_master WHERE name = 'users'").fetchone():
            got = dict(db.execute("SELECT key, value FROM users"))


def check_follow():
    r.mset({"user:1": "fox", "user:2": "hare", b"user:\xff": b"\xfe"})
    r.hset("user:hash", "name", "owl")
    follower = subprocess.Popen(command("follow.py", port, place), cwd=place)
    try:
        wait_for_table(follower, {b"user:1": b"fox", b"user:2": b"hare", b"user:\xff": b"\xfe"})
        try:
            follower.wait(6)  # longer than XREAD waits
        except subprocess.TimeoutExpired:
            pass
        r.sadd("user:set", "a")
        r.rename("user:hash", "user:2")
        r.set(b"user:\xff", b"\xfd" * 5000)
        wait_for_table(follower, {b"user:1": b"fox", b"user:\xff": b"\xfd" * 5000})
    finally:
        follower.kill()
        follower.wait()


if __name__ == "__main__":
    expect(sorted(p.name for p in page.glob("*.*")),
           ["connect.js", "connect.py", "follow.py", "lock.py", "once-http.js", "once.js", "once.py"])
    port = int(sys.argv[1])
    r = redis.Redis(port=port)
    r.flushdb()
    with tempfile.TemporaryDirectory(dir=page.parent) as place:  # where Node.js finds its modules
        check_connect()
        check_once()
        check_lock()
        check_follow()
    r.delete("changes", "report")
    print("page: ok")
