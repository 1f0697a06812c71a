"""Three hosts in private network namespaces, and the faults that an application must survive there.

The namespaces have no route to the outside, so the addresses of the manual apply unchanged. Host N is at 10.0.0.N.
The application runs in the namespace that routes between the hosts.
"""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import sys
import time

NODES = (1, 2, 3)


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


def call(host, command, port=6379):
    """Returns the reply to a command as a string or a list, and raises OSError for an error reply."""
    def read():
        line = replies.readline().decode().strip()
        if line[:1] in ("", "-"):
            raise OSError(f"{host} replies {line!r} to {command}")
        if line[0] == "*":
            return [read() for _ in range(int(line[1:]))]
        if line[0] == "$" and line != "$-1":
            return replies.read(int(line[1:]) + 2)[:-2].decode()
        return line[1:]

    with socket.create_connection((host, port), 2) as connection, connection.makefile("rb") as replies:
        connection.sendall(command.encode() + b"\r\n")
        return read()


def info(host, section, port=6379):
    """Returns the fields of a section of INFO."""
    return dict(line.split(":", 1) for line in call(host, f"INFO {section}", port).splitlines() if ":" in line)


def address(node):
    return f"10.0.0.{node}"


class Hosts:
    """Runs servers on the hosts, with data and logs in the directory. REQUIRES: isolate was called.

    A subclass provides commands(node), the programs of a host, as well as leader() and wait_healthy().
    """

    def __init__(self, directory):
        self.directory, self.processes = pathlib.Path(directory), {}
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

    def spawn(self, name, *command):
        """Starts a program in the directory, with its output in NAME.log."""
        with open(self.directory / f"{name}.log", "ab") as log:
            return subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log)

    def start(self, node):
        self.processes[node] = [self.spawn(f"fox{node}", "ip", "netns", "exec", f"fox{node}", *command)
                                for command in self.commands(node)]

    def signal(self, number, *nodes):
        """Sends a signal to the servers of the hosts, and returns their processes."""
        processes = [process for node in nodes for process in self.processes[node]]
        for process in processes:
            process.send_signal(number)
        return processes

    def busiest(self, nodes=NODES):
        """Returns the node with the most clients, because a fault at an unused node would test nothing."""
        return max(nodes, key=lambda node: int(info(address(node), "clients")["connected_clients"]))

    def follower(self):
        return self.busiest(set(NODES) - {self.leader()})

    @contextlib.contextmanager
    def killed(self, *nodes):
        for process in self.signal(signal.SIGKILL, *nodes):
            process.wait()
        yield
        for node in nodes:
            self.start(node)

    @contextlib.contextmanager
    def paused(self, node):
        self.signal(signal.SIGSTOP, node)
        yield
        self.signal(signal.SIGCONT, node)

    @contextlib.contextmanager
    def partitioned(self, node):
        """Drops the packets between the node and its peers. The application still reaches the node."""
        pairs = [pair for peer in NODES if peer != node for pair in ((node, peer), (peer, node))]
        rules = [f"from {address(source)} to {address(target)} blackhole" for source, target in pairs]
        for rule in rules:
            run(f"ip rule add {rule}")
        yield
        for rule in rules:
            run(f"ip rule delete {rule}")

    def restart(self, node):
        for process in self.signal(signal.SIGTERM, node):
            if code := process.wait(60):
                raise RuntimeError(f"fox{node} exited with code {code} after SIGTERM")
        self.start(node)
