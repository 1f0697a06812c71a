"""Checks Redisson's client-side cache behind the manual's HAProxy for one node, while that node is restarted.

usage: redisson_cache.py FOXTAIL DIRECTORY

CLASSPATH must have the classes of java/ and their dependencies.
"""
import os
import subprocess
import sys

import hosts
import servers

KEYS = [f"price:{number}" for number in range(20)]


class Cache:
    """A Java process that reads keys through Redisson's cache."""

    def __init__(self, cluster):
        self.process = subprocess.Popen(["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "smoke.RedissonCache"],
                                        env=os.environ | cluster.environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def get(self, key):
        return self.ask("get", key)

    def renew(self):
        """Replaces the cache, because Redisson does not turn tracking on again after a reconnection."""
        self.ask("renew")

    def ask(self, *request):
        """Returns the result of a request, and raises OSError for an exception of Redisson."""
        print(*request, file=self.process.stdin, flush=True)
        for line in self.process.stdout:
            outcome, _, text = line.strip().partition(" ")
            if outcome == "@got":
                return text
            if outcome == "@failed":
                raise OSError(text)
        sys.exit("Redisson has exited")


def reads_at_nodes():
    stats = (hosts.info(hosts.address(node), "commandstats") for node in hosts.NODES)
    return [commands.get("cmdstat_get", "").partition(",")[0] for commands in stats]


def write_and_read(cache, node, value):
    """Writes all keys at a node, past HAProxy, and waits until the cache returns the new value."""
    for key in KEYS:
        hosts.call(hosts.address(node), f"SET {key} {value}")
    hosts.until(f"Redisson to read {value}", lambda: all(cache.get(key) == value for key in KEYS), 30)


def check_new_cache(cluster, cache, when):
    """Checks that a new cache holds values, and that a write at any node invalidates them."""
    def reads_from_cache():
        before = reads_at_nodes()
        return all(cache.get(key) == value for key in KEYS) and reads_at_nodes() == before

    cache.renew()
    for node in hosts.NODES:
        value = f"{when}-at-fox{node}"
        write_and_read(cache, node, value)
        hosts.until("Redisson to read from its cache", reads_from_cache, 30)

    used = cluster.used_nodes()
    new = hosts.call("127.0.0.1", "CLIENT INFO")
    if len(used) != 1 or f"laddr={hosts.address(used[0])}:" not in new:
        sys.exit(f"{when}: Redisson is at the nodes {used}, and a new connection is {new}")
    print(f"{when}: the cache works at fox{used[0]}")


def main(foxtail, directory):
    cluster = servers.OnOneNode(foxtail, directory)
    cluster.wait_healthy()
    cache = Cache(cluster)
    check_new_cache(cluster, cache, "started")

    cluster.restart(*cluster.used_nodes())
    cluster.wait_healthy()
    check_new_cache(cluster, cache, "restarted")

    with cluster.killed(*cluster.used_nodes()):
        hosts.until("HAProxy to notice the kill", lambda: any("DOWN" in row["status"] for row in cluster.servers()))
    cluster.wait_healthy()
    check_new_cache(cluster, cache, "killed")


if __name__ == "__main__":
    hosts.isolate()
    main(*sys.argv[1:])
