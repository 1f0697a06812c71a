"""The parts that the Python applications share, and the application of redis-py. See ../faults.py for the protocol.

usage: app.py sender|receiver
"""
import os
import sys
import time

import redis

HOST = os.environ.get("SMOKE_HOST")
SENTINELS = os.environ.get("SMOKE_SENTINELS", "").split()


def connect(library=redis):
    if SENTINELS:
        return library.Sentinel([(host, 26379) for host in SENTINELS]).master_for("mymaster")
    return library.Redis(HOST)


def report(event):
    os.write(1, f"@{event}\n".encode())  # Celery replaces sys.stdout


def got(number):
    report(f"got {number}")


def keep_sending(send):
    while True:
        time.sleep(float(os.environ["SMOKE_INTERVAL"]))
        number = time.time_ns() // 1_000_000
        try:
            send(number)
            report(f"sent {number}")
        except Exception as error:
            report(f"failed {number} {error!r}")


def main(name, client, prepare=lambda number: None):
    """Runs a plain client in the role of the last argument. The sender calls prepare before each request."""
    def send(number):
        prepare(number)
        client.rpush(name, number)
        client.publish(name, number)

    if sys.argv[-1] == "sender":
        keep_sending(send)
    subscriber = client.pubsub(ignore_subscribe_messages=True)
    subscriber.subscribe(name)
    for message in subscriber.listen():
        got(int(message["data"]))


if __name__ == "__main__":
    main("redis-py", connect())
