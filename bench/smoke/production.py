"""The production cluster on the hosts: the files of foxtail init, with TLS, users and HAProxy."""
import os
import pathlib
import subprocess

from hosts import NODES, Hosts, address, run, until
from servers import BehindHAProxy


class Production(Hosts):
    """Three nodes that need TLS and a user, behind HAProxy at 127.0.0.1:6379. Their CA is /etc/haproxy/ca.crt."""

    def __init__(self, program, directory):
        self.program, self.prod = program, pathlib.Path(directory, "prod")
        nodes = [f"fox{node}={address(node)}" for node in NODES]
        subprocess.run([program, "init", self.prod, *nodes, "--archive", pathlib.Path(directory, "archive")],
                       check=True, stdout=subprocess.DEVNULL)
        for node in NODES:
            # The hosts share /etc, so each node reads its files where foxtail init has put them.
            file = self.file(node)
            file.write_text(file.read_text().replace(" /etc/", f" {file.parent}/"))
        super().__init__(directory)
        subprocess.run([program, "init", self.prod, "--create-users"], check=True, stdout=subprocess.DEVNULL)
        self.start_haproxy()

    def start_haproxy(self):
        run(f"mount --bind {self.prod} /etc/haproxy")
        # A user namespace has no haproxy user.
        lines = [line for line in (self.prod / "haproxy.cfg").read_text().splitlines()
                 if line.split()[:1] not in (["user"], ["group"])]
        (self.directory / "haproxy.cfg").write_text("\n".join(["global", "stats socket /run/haproxy", *lines, ""]))
        self.spawn("haproxy", "haproxy", "-db", "-f", "haproxy.cfg")

    def file(self, node):
        return self.prod / f"nodes/fox{node}/foxtail.conf"

    def commands(self, node):
        return [[self.program, self.file(node), "--dir", f"fox{node}", *os.environ.get("FLAGS", "").split()]]

    def shell(self, script):
        """Runs commands of the manual as on the workstation. Returns their output, and raises OSError if one fails."""
        # The hosts have no names, so the function replaces fox1 with its address.
        prologue = f"""
            export FOXTAILCLI_PROFILE=prod/admin.profile
            foxtail() {{ "$0" "${{@/#fox1/{address(1)}}}"; }}"""
        result = subprocess.run(["bash", "-ec", f"{prologue}\n{script}", self.program], cwd=self.directory,
                                capture_output=True, text=True)
        if result.returncode:
            raise OSError(f"{script}: {result.stdout}{result.stderr}")
        return result.stdout

    def call(self, node, command):
        return self.shell(f"foxtail cli -e -h {address(node)} {command}")

    def info(self, node, section):
        return dict(line.split(":", 1) for line in self.call(node, f"INFO {section}").splitlines() if ":" in line)

    def wait_healthy(self):
        for node in NODES:
            until(f"fox{node} to see three voters", lambda: self.info(node, "raft")["raft_voters"] == "3")
            until(f"fox{node} to serve", lambda: self.call(node, "EXISTS nothing"))
        until("HAProxy to use all nodes", lambda: sum(
            row["status"] == "UP" and row["check_status"] == "L7OK" for row in BehindHAProxy.servers()) == len(NODES))

    def leader(self):
        def find():
            return next((n for n in NODES if self.info(n, "raft")["raft_role"] == "leader"), None)
        return until("a leader", find)

    def busiest(self, nodes=NODES):
        return max(nodes, key=lambda node: int(self.info(node, "clients")["connected_clients"]))
