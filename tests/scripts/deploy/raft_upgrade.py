"""Checks that service managers of two builds form one Raft group, with a leader of either build.

usage: python3 raft_upgrade.py NEW_PROGRAMS OLD_PROGRAMS
"""

import json
import shutil
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from machine import Machine, get, run, wait
from nodes import OPS_PORT, Nodes, require

MEMBERS = ["sm-1", "sm-2", "sm-3"]
FIRST, SECOND, THIRD = MEMBERS
CLIENT = "client"
RAFT_PORT = 7721
SERVICE_PORT = 7720
# A snapshot file has 8 bytes of magic, then chunks. Each starts with 4 bytes of length and 16 of checksum.
MAGIC_BYTES = 8
CHUNK_HEAD_BYTES = 20


@dataclass
class Group(Nodes):
    """A Raft group of service managers, and one client."""

    previous: Path
    # The programs of each running member.
    running: dict[str, Path] = field(default_factory=dict)
    client_epoch: int = 0

    def data_dir(self, name: str) -> Path:
        return self.machine.directory / name

    def member(self, name: str) -> str:
        return f"{name}={self.machine.address(name)}:{RAFT_PORT}"

    def start_node(self, name: str, command: list[str], settings: list[str]) -> None:
        addresses = [f"{self.machine.address(member)}:{SERVICE_PORT}" for member in MEMBERS]
        self.start(name, command, [f"node.service_manager={json.dumps(addresses)}", *settings])

    def launch(self, name: str, programs: Path, founders: list[str]) -> None:
        address = self.machine.address(name)
        settings = ["store=raft", f"listen={address}:{SERVICE_PORT}", f"raft.listen={address}:{RAFT_PORT}"]
        settings.append(f"raft.data_dir={self.data_dir(name)}")
        settings.append(f"raft.members={json.dumps([self.member(one) for one in founders])}")
        command = [str(programs / "linkstead"), "service-manager"]
        self.start_node(name, command, [f"service_manager.{one}" for one in settings])
        self.running[name] = programs
        wait(f"{name} to start", lambda: self.status(name))

    def crash(self, name: str) -> None:
        require(self.machine.processes[name].poll() is None, f"{name} must not exit by itself")
        self.kill(name)
        del self.running[name]

    def restart(self, name: str, programs: Path) -> None:
        """Stops a member as an operator does, and starts these programs on its data."""
        self.machine.stop({name: 30})
        self.launch(name, programs, MEMBERS)

    def status(self, name: str) -> Any:
        return json.loads(get(f"http://{self.ops(name)}/status")).get("raft")

    def raft(self, name: str, *args: str) -> str:
        return run(self.running[name] / "linkstead", "raft", *args, f"--ops={self.ops(name)}")

    def leaders(self) -> list[str]:
        return [name for name in self.running if self.status(name)["part"] == "leader"]

    def leader(self) -> str:
        found: list[str] = []

        def is_elected() -> bool:
            found[:] = self.leaders()
            return len(found) == 1

        wait("a leader", is_elected)
        return found[0]

    def lead(self, name: str) -> None:
        self.raft(self.leader(), "transfer", name)
        wait(f"{name} to lead", lambda: self.leaders() == [name])

    def write(self) -> None:
        """Starts a client. It is admitted once the group has committed its new epoch."""
        listen = f"global_cache.listen={self.machine.address(CLIENT)}:7730"
        self.start_node(CLIENT, [str(self.current / "linkstead"), "global-cache"], [listen])
        self.machine.wait_until_ready([CLIENT], OPS_PORT)
        epoch = int(json.loads(get(f"http://{self.ops(CLIENT)}/status"))["epoch"])
        require(epoch > self.client_epoch, f"the epoch {epoch} must follow {self.client_epoch}")
        self.client_epoch = epoch
        self.machine.stop({CLIENT: 30})

    def snapshot(self, name: str) -> Path:
        """Returns a snapshot of all that the member has applied. A needless one would replace the file."""
        status = self.status(name)
        if status["snapshot"] != status["applied"]:
            self.raft(name, "snapshot")
        return Path(self.status(name)["snapshot_file"])

    def state(self, name: str) -> bytes:
        """Returns a snapshot without its first chunk, which identifies the member that wrote it."""
        chunks = self.snapshot(name).read_bytes()[MAGIC_BYTES:]
        return chunks[CHUNK_HEAD_BYTES + int.from_bytes(chunks[:4], "little") :]

    def check(self, what: str) -> None:
        """Commits a write, and requires the same state on all running members."""
        self.write()
        self.machine.wait_until_ready(list(self.running), OPS_PORT)
        wait("equal states", lambda: len({self.state(name) for name in self.running}) == 1)
        print(what, flush=True)


def found(group: Group) -> None:
    """Restores a one-member group from a backup. Its log starts after a snapshot, so every member that joins
    needs a snapshot."""
    group.launch(FIRST, group.previous, [FIRST])
    group.write()
    backup = shutil.copy(group.snapshot(FIRST), group.machine.directory / "backup")
    group.crash(FIRST)

    shutil.rmtree(group.data_dir(FIRST))
    restore = ["raft", "restore", backup, group.data_dir(FIRST), f"--member={group.member(FIRST)}"]
    run(group.previous / "linkstead", *restore)
    group.launch(FIRST, group.previous, [])
    group.check("the old build leads alone")


def add(group: Group, name: str, programs: Path) -> None:
    """Adds a member with an empty disk, which must receive the leader's snapshot."""
    leader = group.leader()
    sent = group.snapshot(leader)
    content = sent.read_bytes()
    group.launch(name, programs, [])
    group.raft(leader, "add", group.member(name))

    received = group.data_dir(name) / "snapshots" / sent.name
    require(received.read_bytes() == content, f"{name} must have the snapshot of {leader}")


def join_by_snapshot(group: Group) -> None:
    add(group, SECOND, group.current)
    group.check("a new member catches up by an old leader's snapshot")

    group.lead(SECOND)
    add(group, THIRD, group.previous)
    group.check("an old member catches up by a new leader's snapshot")


def fail_over(group: Group, leader: str, what: str) -> None:
    """Kills the leader. It then returns, and catches up by the log."""
    programs = group.running[leader]
    group.lead(leader)
    group.crash(leader)
    group.check(what)
    group.launch(leader, programs, MEMBERS)
    group.check("the former leader catches up")


def upgrade(group: Group) -> None:
    fail_over(group, SECOND, "old members replace a new leader")
    fail_over(group, FIRST, "an old and a new member replace an old leader")

    group.lead(FIRST)
    group.restart(THIRD, group.current)
    group.check("an old leader has two new followers")
    fail_over(group, FIRST, "new members replace an old leader")

    group.lead(FIRST)
    group.restart(FIRST, group.current)
    group.check("the last old member is upgraded while it leads")

    group.lead(THIRD)
    group.restart(THIRD, group.previous)
    group.check("the old build opens the data of a new leader")
    group.lead(THIRD)
    group.check("it leads again")


def main() -> None:
    current, previous = (Path(path).resolve() for path in sys.argv[1:3])
    with tempfile.TemporaryDirectory() as directory, Machine(Path(directory) / "nodes") as machine:
        group = Group(machine, current, previous)
        found(group)
        join_by_snapshot(group)
        upgrade(group)


if __name__ == "__main__":
    main()
