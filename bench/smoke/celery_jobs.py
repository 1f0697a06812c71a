"""Usage: python3 celery_jobs.py PORT   (with the packages celery and redis installed)

A worker process of its own does plain, delayed, failing and grouped jobs, whose
results are read back.
"""
import os
import signal
import subprocess
import sys
import time

import redis
from celery import Celery, chord, group

port = int(os.environ.get("SMOKE_PORT") or sys.argv[1])
url = f"redis://127.0.0.1:{port}"
app = Celery("celery_jobs", broker=url + "/0", backend=url + "/1")


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=3)
def flaky(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.1)
    return self.request.retries


def main():
    redis.Redis(port=port).flushall()
    worker = subprocess.Popen(
        ["/usr/bin/python3", "-m", "celery", "-A", "celery_jobs", "worker", "-c", "2", "-l", "WARNING", "--without-mingle"],
        cwd=os.path.dirname(os.path.abspath(__file__)),
        env={**os.environ, "SMOKE_PORT": str(port), "C_FORCE_ROOT": "1", "PYTHONDONTWRITEBYTECODE": "1"},
    )
    try:
        work()
    finally:
        worker.send_signal(signal.SIGTERM)
        worker.wait(30)


def work():
    assert add.delay(2, 3).get(timeout=30) == 5
    began = time.time()
    assert add.apply_async((1, 1), countdown=1).get(timeout=30) == 2
    assert time.time() - began >= 0.9, "a delayed job came early"
    assert flaky.delay().get(timeout=30) == 2
    assert group(add.s(i, i) for i in range(20))().get(timeout=30) == [2 * i for i in range(20)]
    assert chord((add.s(i, i) for i in range(20)), total.s())().get(timeout=30) == 380


if __name__ == "__main__":
    main()
    print("celery: ok")
