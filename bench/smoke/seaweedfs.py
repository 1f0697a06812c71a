"""Uploads files to SeaweedFS while the Foxtail nodes that hold its metadata fail.

usage: seaweedfs.py FOXTAIL WEED DIRECTORY

The cluster, the user and the filer are set up as in docs/applications.md. Afterwards, every acknowledged file must
have the right content and be listed in its directory, and no node may have refused a request of the filer's user.
"""
import collections
import http.client
import json
import random
import sys
import threading
import time

import hosts
import production
import servers

WRITERS = 4
FILES_MAX = 5000  # per writer
UPLOAD_INTERVAL = 0.05  # seconds; with FILES_MAX, a writer lasts for at least 250 s
FAULT_SECONDS = 7  # longer than the 5 s within which the manual says that clients are served again

Fault = collections.namedtuple("Fault", "name began ended")


def request(method, path, body=None):
    """Returns the body of the filer's response, and raises OSError unless the status is a success."""
    connection = http.client.HTTPConnection("127.0.0.1", 8888, timeout=30)
    try:
        connection.request(method, path, body, {"Accept": "application/json"})
        response = connection.getresponse()
        content = response.read()
    except http.client.HTTPException as error:
        raise OSError(f"{method} {path}: {error!r}") from error
    finally:
        connection.close()
    if response.status >= 300:
        raise OSError(f"{method} {path}: status {response.status} {content[:200]}")
    return content


def content(path):
    generator = random.Random(path)
    return generator.randbytes(generator.randint(1, 8192))


def listing(directory):
    paths, last = set(), ""
    while entries := json.loads(request("GET", f"{directory}/?limit=500&lastFileName={last}"))["Entries"]:
        paths.update(entry["FullPath"] for entry in entries)
        last = entries[-1]["FullPath"].rpartition("/")[2]
    return paths


class Writer(threading.Thread):
    """Uploads new files into one directory. A failed upload is not repeated, because its outcome is unknown."""

    def __init__(self, directory):
        super().__init__(daemon=True)
        self.directory, self.stopping = directory, threading.Event()
        self.acknowledged, self.failed = {}, []  # path: time, and times

    def run(self):
        for number in range(FILES_MAX):
            path = f"{self.directory}/{number}"
            try:
                request("PUT", path, content(path))
                self.acknowledged[path] = time.monotonic()
            except OSError as error:
                self.failed.append(time.monotonic())
                print(error, file=sys.stderr)
            if self.stopping.wait(UPLOAD_INTERVAL):
                return

    def problems(self):
        listed = listing(self.directory)
        for path in self.acknowledged:
            if path not in listed:
                yield f"{path} is not listed"
            try:
                if request("GET", path) != content(path):
                    yield f"{path} has the wrong content"
            except OSError as error:
                yield str(error)


def start_seaweedfs(cluster, weed):
    """Starts a master, a volume server and a filer, with the guide's user, certificate and filer.toml."""
    cluster.shell(servers.block("applications.md", "sh", 1))
    cluster.shell(servers.block("applications.md", "sh", 2))
    # The working directory stands in for /etc/seaweedfs.
    configuration = servers.block("applications.md", "toml").replace("/etc/seaweedfs/", "")
    (cluster.directory / "filer.toml").write_text(configuration)
    (cluster.directory / "volumes").mkdir()
    # SeaweedFS has Unix sockets with fixed names in /tmp. A private /tmp keeps it away from any other instance.
    script = """
        mkdir /run/trial; mount --bind . /run/trial; cd /run/trial
        touch /run/weed; mount --bind "$0" /run/weed
        mount -t tmpfs tmpfs /tmp
        exec /run/weed server -ip=127.0.0.1 -dir=volumes -filer -master.telemetry=false \
            -master.volumeSizeLimitMB=100 -volume.minFreeSpace=100MiB"""
    cluster.spawn("weed", "unshare", "--mount", "sh", "-ec", script, weed)
    hosts.until("SeaweedFS to accept a file", lambda: request("PUT", "/first", b"first"), 120)
    if cluster.call(cluster.leader(), "-n 4 EXISTS /first").strip() != "1":
        sys.exit("the filer does not keep its metadata in Foxtail")


def check_permissions(cluster):
    """Exits if the user's rule lacks a permission. Call it before a node stops, which empties the node's ACL LOG."""
    for node in hosts.NODES:
        if log := cluster.call(node, "ACL LOG").split():
            sys.exit(f"a request was refused: {' '.join(log)}")


def inject_faults(cluster):
    """Injects each fault at the leader and at a follower, and returns the faults with their times."""
    faults = []
    for kind in ("killed", "partitioned", "restarted"):
        for role, choose in (("leader", cluster.leader), ("follower", cluster.follower)):
            check_permissions(cluster)
            node, began = choose(), time.monotonic()
            if kind == "restarted":
                cluster.restart(node)
            else:
                with getattr(cluster, kind)(node):
                    time.sleep(FAULT_SECONDS)
            cluster.wait_healthy()
            time.sleep(2)  # so that the effects of this fault are not counted for the next one
            faults.append(Fault(f"{role} {kind}", began, time.monotonic()))
    return faults


def report(faults, acknowledged, failed):
    """Prints a line per fault, and returns the faults in which a writer made no progress.

    acknowledged has a list of times for each writer, and failed has the times of all errors.
    """
    stalled = []
    for fault in faults:
        def during(times):
            return [t for t in times if fault.began <= t < fault.ended]
        pause = max(after - before for times in acknowledged
                    for before, after in zip([fault.began] + during(times), during(times) + [fault.ended]))
        count = sum(len(during(times)) for times in acknowledged)
        print(f"{fault.name}: {count} acknowledged, {len(during(failed))} failed, longest pause {pause:.1f} s")
        if not all(during(times) for times in acknowledged):
            stalled.append(fault.name)
    return stalled


def main(foxtail, weed, directory):
    cluster = production.Production(foxtail, directory)
    cluster.wait_healthy()
    start_seaweedfs(cluster, weed)
    writers = [Writer(f"/trial/writer{number}") for number in range(WRITERS)]
    for writer in writers:
        writer.start()
    hosts.until("all writers to upload", lambda: all(len(writer.acknowledged) >= 20 for writer in writers))
    faults = inject_faults(cluster)
    for writer in writers:
        writer.stopping.set()
    for writer in writers:
        writer.join()
    stalled = report(faults, [list(writer.acknowledged.values()) for writer in writers],
                     [moment for writer in writers for moment in writer.failed])
    check_permissions(cluster)
    with cluster.killed(*hosts.NODES):
        pass  # later reads show the data on disk
    cluster.wait_healthy()
    hosts.until("the filer to reconnect", lambda: request("GET", "/first"))
    problems = [f"a writer made no progress: {name}" for name in stalled]
    problems += [problem for writer in writers for problem in writer.problems()]
    check_permissions(cluster)
    if problems:
        sys.exit("\n".join([f"{len(problems)} problems:"] + problems[:20]))
    print(f"all {sum(len(writer.acknowledged) for writer in writers)} acknowledged files are intact and listed")


if __name__ == "__main__":
    hosts.isolate()
    main(*sys.argv[1:])
