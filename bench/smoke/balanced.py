"""Three Foxtail nodes behind HAProxy, and the faults that an application must survive there.

Everything runs in private network namespaces without a route to the outside, so the addresses and the HAProxy
configuration of docs/operate/load-balancer.md apply unchanged. Node N is at 10.0.0.N. The application and HAProxy
share the namespace that routes between the nodes, and the application connects to 127.0.0.1:6379.
"""
import collections
import os
import pathlib
import socket
import subprocess
import sys
import textwrap
import time

NODES = (1, 2, 3)
FAULT_SECONDS = 7  # longer than the 5 s within which the manual says that clients are served again
MANUAL = pathlib.Path(__file__).resolve().parents[2] / "docs"

Fault = collections.namedtuple("Fault", "name began ended")


def isolate():
    """Restarts the program as process 1 of new namespaces. The kernel ends all its children when it exits."""
    if os.environ.get("SMOKE_ISOLATED") != "1" or os.getpid() != 1:
        os.environ["SMOKE_ISOLATED"] = "1"
        user = [] if os.getuid() == 0 else ["--map-root-user"]
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        os.execvp("unshare", ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child",
                              sys.executable, "-B", *sys.argv])
    run("mount -t tmpfs tmpfs /run")  # for the names of the namespaces
    run("ip link set lo up")


def run(command):
    subprocess.run(command.split(), check=True)


def block(page, language):
    """Returns the first block of the language on a page of the manual."""
    text = (MANUAL / page).read_text().split(f"```{language}\n")[1]
    return textwrap.dedent(text.split("```")[0])


def until(what, condition, seconds=60):
    """Polls the condition until it returns a true value, and returns that value. A network error counts as false."""
    deadline, error = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if value := condition():
                return value
        except OSError as e:
            error = e
        time.sleep(0.1)
    raise TimeoutError(f"waited {seconds} s for {what}; last error: {error}")


def ask(host, command):
    """Returns the name:value or name=value fields of a command's reply, which must be a string."""
    with socket.create_connection((host, 6379), 2) as connection, connection.makefile("rb") as replies:
        connection.sendall(command.encode() + b"\r\n")
        header = replies.readline()
        if not header.startswith(b"$"):
            raise OSError(f"{host} replies {header} to {command}")
        words = replies.read(int(header[1:])).decode().split()
    return dict(word.replace("=", ":").split(":", 1) for word in words if ":" in word or "=" in word)


def address(node):
    return f"10.0.0.{node}"


class Cluster:
    """Starts the nodes and HAProxy, with data and logs in the directory. REQUIRES: isolate was called."""

    def __init__(self, foxtail, directory):
        self.foxtail, self.directory, self.processes = foxtail, pathlib.Path(directory), {}
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        for node in NODES:
            run(f"ip netns add fox{node}")
            run(f"ip link add name fox{node} type veth peer name eth0 netns fox{node}")
            run(f"ip address add 10.0.0.100 peer {address(node)} dev fox{node}")
            run(f"ip link set fox{node} up")
            run(f"ip -n fox{node} address add {address(node)} peer 10.0.0.100 dev eth0")
            run(f"ip -n fox{node} link set lo up")
            run(f"ip -n fox{node} link set eth0 up")
            run(f"ip -n fox{node} route add 10.0.0.0/24 via 10.0.0.100")
            self.start(node)
        # A user namespace has no haproxy user.
        lines = block("operate/load-balancer.md", "haproxy").splitlines(keepends=True)
        configuration = self.directory / "haproxy.cfg"
        configuration.write_text("".join(line for line in lines if line.split()[:1] not in (["user"], ["group"])))
        self.spawn("haproxy", "haproxy", "-db", "-f", configuration)
        self.wait_healthy()

    def spawn(self, name, *command):
        """Starts a program in the directory, with its output in NAME.log."""
        with open(self.directory / f"{name}.log", "ab") as log:
            return subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log)

    def start(self, node):
        self.processes[node] = self.spawn(
            f"fox{node}", "ip", "netns", "exec", f"fox{node}", self.foxtail, "--dir", f"fox{node}",
            "--bind", address(node), "--protected-mode", "no", "--http-port", "9121", "--http-bind", address(node),
            "--join", ",".join(f"{address(n)}:6379" for n in NODES))

    def wait_healthy(self):
        for node in NODES:
            until(f"fox{node} to see three voters", lambda: ask(address(node), "INFO raft").get("raft_voters") == "3")
            until(f"HAProxy to use fox{node}",
                  lambda: ask("127.0.0.1", "CLIENT INFO")["laddr"] == f"{address(node)}:6379")

    def leader(self):
        def find():
            return next((n for n in NODES if ask(address(n), "INFO raft")["raft_role"] == "leader"), None)
        return until("a leader", find)

    def follower(self):
        """Returns the follower with the most clients, because a fault at an unused follower would test nothing."""
        followers = set(NODES) - {self.leader()}
        return max(followers, key=lambda n: int(ask(address(n), "INFO clients")["connected_clients"]))

    def kill(self, node):
        self.processes[node].kill()
        self.processes[node].wait()
        time.sleep(FAULT_SECONDS)  # the duration is the fault
        self.start(node)

    def partition(self, node):
        """Drops the packets between the node and its peers. HAProxy still reaches the node."""
        pairs = [pair for peer in NODES if peer != node for pair in ((node, peer), (peer, node))]
        rules = [f"from {address(source)} to {address(target)} blackhole" for source, target in pairs]
        for rule in rules:
            run(f"ip rule add {rule}")
        time.sleep(FAULT_SECONDS)
        for rule in rules:
            run(f"ip rule delete {rule}")

    def restart(self, node):
        self.processes[node].terminate()
        if code := self.processes[node].wait(60):
            raise RuntimeError(f"fox{node} exited with code {code} after SIGTERM")
        self.start(node)

    def inject_faults(self):
        """Injects each fault at the leader and at a follower, and returns the faults with their times."""
        faults = []
        for kind, inject in (("killed", self.kill), ("partitioned", self.partition), ("restarted", self.restart)):
            for role, choose in (("leader", self.leader), ("follower", self.follower)):
                node, began = choose(), time.monotonic()
                inject(node)
                self.wait_healthy()
                time.sleep(2)  # so that the effects of this fault are not counted for the next one
                faults.append(Fault(f"{role} {kind}", began, time.monotonic()))
        return faults

    def crash(self):
        """Kills all nodes at once and starts them again, so that later reads show the data on disk."""
        for process in self.processes.values():
            process.kill()
        for node, process in list(self.processes.items()):
            process.wait()
            self.start(node)
        self.wait_healthy()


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
