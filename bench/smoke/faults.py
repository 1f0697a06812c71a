"""Runs applications with the default settings of their libraries, all at once, while the servers fail.

usage: faults.py DEPLOYMENT SERVER DIRECTORY   (run does that; its header lists the environment variables)

An application in apps/ has a sender and a receiver. The sender of a queue enqueues jobs, and the receiver is a worker.
The sender of a plain client appends to a list and publishes, and the receiver subscribes. Each request has a number,
which is the time in milliseconds. The processes print "@sent NUMBER" after an acknowledgement, "@failed NUMBER ERROR"
after an error, and "@got NUMBER" for a job or a message. A sender drops a failed request, and continues after
SMOKE_INTERVAL seconds. A receiver catches no error. So every retry and every reconnection is the library's own.

A trial fails if a receiver stays deaf after a fault, a refusal ends a process, a node that resumes after a pause
repeats a write, or an acknowledged write is lost. Lost and repeated jobs are only counted, because the libraries
themselves lose and repeat jobs. So are exits after -UNCERTAIN: a node must send that error for a write in flight,
because a library would repeat the write after a close. Celery workers with a backlog quit in 4 of 4 partitions.

Keeping a worker's connections on one node, with "stick on src" in HAProxy, does not help: Celery lost one job in 12
faults with either configuration.
"""
import collections
import contextlib
import os
import pathlib
import re
import sys
import time

import hosts
import servers
from hosts import NODES, address
from supervised import Application, now

FAULT_SECONDS = 10  # longer than the libraries' default timeouts, and than a node's wait before it closes connections
CALM_SECONDS = 2  # between two faults, so that the effects of one fault are not counted for the next
DEAF_SECONDS = 75  # RQ takes up to a minute to exit after an error
# Some libraries drop the error's code, or all of its text. redis-py's BusyLoadingError does not count, because that
# error is a ConnectionError: a close would have the same effect.
REFUSAL = re.compile(r"\b(MASTERDOWN|LOADING|UNBLOCKED|CLUSTERDOWN|TRYAGAIN|READONLY)\b|"
                     r"MasterDown|ReadOnly|Predis\\Response\\Error|an error reply")

DEPLOYMENTS = {"haproxy": servers.BehindHAProxy, "dns": servers.BehindDNS, "sentinel": servers.Foxtail,
               "cluster": servers.AtClusterPort, "redis": servers.Redis, "protected-redis": servers.ProtectedRedis,
               "own-zone": servers.InOwnZone}

APPS = pathlib.Path(__file__).resolve().parent / "apps"
PYTHON = [os.environ.get("PYTHON", sys.executable), "-B"]
JAVA = ["java", "-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "smoke.App"]
QUEUES = {
    "celery": [*PYTHON, APPS / "celery_app.py"],
    "rq": [*PYTHON, APPS / "rq_app.py"],
    "sidekiq": ["ruby", APPS / "app.rb", "sidekiq"],
    "bullmq": ["node", APPS / "app.js", "bullmq"],
}
CLIENTS = {
    "go-redis": ["go-redis-app"],
    "redis-py": [*PYTHON, APPS / "app.py"],
    "ioredis": ["node", APPS / "app.js", "ioredis"],
    "node-redis": ["node", APPS / "app.js", "node-redis"],
    "redis-rb": ["ruby", APPS / "app.rb", "redis-rb"],
    "phpredis": ["php", APPS / "app.php", "phpredis"],
    "predis": ["php", APPS / "app.php", "predis"],
    "valkey-py": [*PYTHON, APPS / "valkey_app.py"],
    "django-redis": [*PYTHON, APPS / "django_app.py", "django-redis"],
    "redis-rs": ["rust-app", "redis-rs"],
    "fred": ["rust-app", "fred"],
    "jedis": [*JAVA, "jedis"],
    "lettuce": [*JAVA, "lettuce"],
    "lettuce-replica": [*JAVA, "lettuce-replica"],
    "redisson": [*JAVA, "redisson"],
    "spring-lettuce": [*JAVA, "spring-lettuce"],
    "spring-jedis": [*JAVA, "spring-jedis"],
}
BROADCASTS = {  # their messages are not stored
    "socket.io": ["node", APPS / "app.js", "socket.io"],
    "channels": [*PYTHON, APPS / "django_app.py", "channels"],
}
COMMANDS = {**QUEUES, **BROADCASTS, **CLIENTS}
FAULTS = [f"{role}-{kind}" for kind in ("killed", "paused", "partitioned") for role in ("leader", "follower")]
FAULTS += ["rolling-restart", "lost-quorum"]
# Clients that find the nodes by themselves must recover from these faults before the repair.
LASTING_FAULTS = ["leader-stays-down", "follower-stays-paused"]

# A period covers one fault and the recovery. deaf has names of applications, and replayed has (name, number).
Period = collections.namedtuple("Period", "fault began ended deaf replayed")


class Trial:
    def __init__(self, cluster, names):
        self.cluster, self.applications, self.periods = cluster, [], []
        spring = cluster.directory / "application.yaml"
        spring.write_text(servers.block("develop/clients.md", "yaml"))

        cluster.wait_healthy()
        for name in names:
            rate = float(os.environ.get("RATE", 5)) / (5 if name == "rq" else 1)  # RQ forks for every job
            environment = {**os.environ, **cluster.environment, "SMOKE_INTERVAL": f"{1 / rate:f}",
                           "SMOKE_SPRING": spring}
            self.applications.append(Application(name, COMMANDS[name], environment, cluster.directory))
        self.wait_working(self.applications)

    @staticmethod
    def wait_working(applications):
        moment = now()

        def works(application):
            if sum(end.time > moment for end in application.exits) > 2:
                sys.exit(f"{application.name} does not start: {application.exits[-1].cause}")
            return application.works_since(moment)

        for application in applications:
            hosts.until(f"{application.name} to work", lambda: works(application), 300)

    @staticmethod
    def find_deaf(applications):
        """Waits until the applications work again, and returns those that do not."""
        moment = now()
        with contextlib.suppress(TimeoutError):
            hosts.until("all to work", lambda: all(a.works_since(moment) for a in applications), DEAF_SECONDS)
        return [application for application in applications if not application.works_since(moment)]

    def lists(self, node):
        """Returns how often each (name, number) is in the lists of the plain clients."""
        def read():
            return [[(name, int(number)) for name in CLIENTS
                     for number in hosts.call(address(node), f"LRANGE {name} 0 -1")]]
        return collections.Counter(hosts.until(f"the lists of fox{node}", read)[0])

    def inject(self, fault):
        """Returns when the fault is repaired. For a pause, returns the lists from just before the node resumed."""
        cluster, lists = self.cluster, None
        if fault == "rolling-restart":
            for node in NODES:
                cluster.restart(node)
                cluster.wait_healthy()
        elif fault == "lost-quorum":
            with cluster.killed(*set(NODES) - {cluster.follower()}):
                time.sleep(FAULT_SECONDS)
        else:
            role, kind = fault.split("-")
            node = cluster.leader() if role == "leader" else cluster.follower()
            with getattr(cluster, kind)(node):
                time.sleep(FAULT_SECONDS)
                if kind == "paused":
                    lists = self.lists(node % len(NODES) + 1)
        return lists

    def outlast(self, fault):
        """Returns the applications that do not recover while a lasting fault holds, and then repairs the fault."""
        cluster = self.cluster
        if fault == "follower-stays-paused":
            # Only a reader of followers is judged. A library without timeouts waits for a paused Sentinel forever.
            readers = [application for application in self.applications if application.name == "lettuce-replica"]
            # No subscriber notices a pause of its own node, and earlier faults can have left a subscriber at a
            # follower. Redis disconnects the clients of a demoted primary, so the subscribers start at the leader.
            for reader in readers:
                reader.receiver.restart()
            self.wait_working(readers)

            with cluster.paused(cluster.follower()):
                time.sleep(FAULT_SECONDS)
                return self.find_deaf(readers)

        leader, follower = cluster.leader(), cluster.follower()
        with cluster.killed(leader):
            with cluster.killed(follower):
                time.sleep(FAULT_SECONDS)
            return self.find_deaf(self.applications)

    def restart(self, applications):
        for application in applications:
            application.sender.restart()
            application.receiver.restart()
        self.wait_working(applications)

    def aim_at_own_zone(self, fault):
        """Gives fox1 all clients, and the role that the fault hits. Otherwise most faults would meet no client."""
        self.cluster.move_leadership(1 if fault.startswith("leader") else 2)
        if self.cluster.has_clients_elsewhere():
            self.restart(self.applications)

    def run(self, fault):
        if isinstance(self.cluster, servers.InOwnZone):
            self.aim_at_own_zone(fault)

        began = now()
        time.sleep(CALM_SECONDS / 2)
        stuck = self.outlast(fault) if fault in LASTING_FAULTS else []
        before = self.inject(fault) if fault in FAULTS else None
        self.cluster.wait_healthy()
        time.sleep(CALM_SECONDS)  # a subscriber may still read the messages of the fault, and be deaf afterwards
        deaf = self.find_deaf(self.applications)
        self.restart(deaf)
        time.sleep(CALM_SECONDS / 2)
        # A write that was in flight when the node stopped may be applied twice, but not once more after the pause.
        replayed = [write for write in self.lists(self.cluster.leader()) - before if write in before] if before else []
        self.periods.append(Period(fault, began, now(), sorted({a.name for a in stuck + deaf}), replayed))

    def finish(self):
        """Stops the senders, and returns how often each (name, number) has run as a job or is in a list."""
        for application in self.applications:
            application.sender.stop()
        queues = [application for application in self.applications if application.name in QUEUES]
        stopped = now()

        def is_drained(queue):
            patience = 70 if queue.name == "bullmq" else 10  # BullMQ finds a stalled job within a minute
            is_idle = now() - max(stopped, queue.events["got"][-1].time) > patience * 1000
            return is_idle or set(queue.numbers("sent")) <= set(queue.numbers("got"))

        hosts.until("the workers to finish", lambda: all(map(is_drained, queues)), 300)
        jobs = collections.Counter((queue.name, number) for queue in queues for number in queue.numbers("got"))
        return jobs + self.lists(self.cluster.leader())


def count(application, period, done):
    """Returns the columns of the report for one application and one period."""
    def during(times):
        return [moment for moment in times if period.began <= moment < period.ended]

    name = application.name
    sent, failed = during(application.numbers("sent")), during(application.numbers("failed"))
    lost = sum(done[name, number] == 0 for number in sent) if name not in BROADCASTS else 0
    return collections.Counter({
        "sent": len(sent),
        "errors": len(failed),
        "UNCERTAIN": len(during(event.number for event in application.events["failed"] if "UNCERTAIN" in event.text)),
        "lost jobs" if name in QUEUES else "lost writes": lost,
        "repeats": sum(max(done[name, number] - 1, 0) for number in sent + failed),
        "on resume": sum(write[0] == name for write in period.replayed),
        "exits": len(during(end.time for end in application.exits)),
        "by refusal": len(during(end.time for end in application.exits if REFUSAL.search(end.cause))),
        "by UNCERTAIN": len(during(end.time for end in application.exits if "UNCERTAIN" in end.cause)),
        "deaf": period.deaf.count(name),
    })


def longest_pause(application, period):
    """Returns the longest time in seconds in which the sender got no acknowledgement."""
    times = [event.time for event in application.events["sent"] if period.began < event.time < period.ended]
    return max(after - before for before, after in zip([period.began] + times, times + [period.ended])) / 1000


COLUMNS = ("sent", "errors", "UNCERTAIN", "lost jobs", "lost writes", "repeats", "on resume", "exits", "by refusal",
           "by UNCERTAIN", "deaf")
FATAL = ("lost writes", "on resume", "by refusal", "deaf")


def report(trial, done):
    """Prints the counts by fault and by library, and the causes of exits and errors. Returns the totals."""
    def row(title, applications, periods):
        pairs = [(application, period) for application in applications for period in periods]
        counts = sum((count(*pair, done) for pair in pairs), collections.Counter())
        pauses = sorted(longest_pause(*pair) for pair in pairs)
        print(f"{title:22}", *(f"{counts[column]:{len(column) + 2}}" for column in COLUMNS),
              f"{pauses[len(pauses) // 2]:14.1f} s")
        return counts

    print(" " * 22, *(f"  {column}" for column in COLUMNS), "    median pause")
    for period in trial.periods:
        row(period.fault, trial.applications, [period])
    print()
    for application in trial.applications:
        row(application.name, [application], trial.periods)
    totals = row("total", trial.applications, trial.periods)
    print()
    for period in trial.periods:
        for name in period.deaf:
            print(f"{name} is deaf after {period.fault}")
    for application in trial.applications:
        causes = [f"{end.role} exits: {end.cause}" for end in application.exits]
        causes += [f"sender gets: {event.text}" for event in application.events["failed"]]
        for cause, times in collections.Counter(re.sub(r"\d+", "N", cause)[:170] for cause in causes).items():
            print(f"{times:5} x {application.name} {cause}")
    return totals


def defaults(cluster):
    """Returns the applications and the faults that apply to the way in which clients find the servers."""
    if "SMOKE_SENTINELS" in cluster.environment:
        return COMMANDS, FAULTS + LASTING_FAULTS
    if "SMOKE_CLUSTER" in cluster.environment:
        return ["jedis", "lettuce"], FAULTS + ["leader-stays-down"]
    return [name for name in COMMANDS if name != "lettuce-replica"], FAULTS


def main(deployment, server, directory):
    cluster = DEPLOYMENTS[deployment](server, directory)
    names, faults = defaults(cluster)
    names = os.environ.get("ONLY", "").split() or names
    faults = os.environ.get("FAULTS", "").split() or faults
    if unknown := set(faults) - {*FAULTS, *LASTING_FAULTS}:
        sys.exit(f"unknown faults: {' '.join(unknown)}")

    trial = Trial(cluster, names)
    with open(pathlib.Path(directory, "faults.log"), "w", buffering=1) as log:
        for fault in faults * int(os.environ.get("ROUNDS", 1)):
            trial.run(fault)
            print(trial.periods[-1], file=log)
    totals = report(trial, trial.finish())
    if not deployment.endswith("redis") and any(totals[column] for column in FATAL):
        sys.exit(", ".join(f"{column}: {totals[column]}" for column in FATAL if totals[column]))


if __name__ == "__main__":
    hosts.isolate()
    main(*sys.argv[1:])
