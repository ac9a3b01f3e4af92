"""Checks that cards of release 0.1.2 plays beside this one until the tables have dependent records.

usage: pg_virtualenv -t python3 previous_release.py CURRENT_PROGRAMS PREVIOUS_PROGRAMS
"""

import json
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from economy import PROVIDERS, Cards
from machine import Machine, database_url, get, wait
from nodes import OPS_PORT, require

OLD, NEW = PROVIDERS
SECONDS = 60


@dataclass
class Mixed(Cards):
    """The first provider runs the previous release until it is upgraded."""

    previous: Path
    is_upgraded: bool = False

    def start_provider(self, name: str) -> None:
        self.launch(name, self.previous if name == OLD and not self.is_upgraded else self.current)
        self.machine.wait_until_ready([name], OPS_PORT)

    def switches(self) -> set[str]:
        """Returns the states of the switches to dependent records."""
        jobs = json.loads(get(f"http://{self.ops(NEW)}/status"))["records"]["jobs"]
        return {job["state"] for job in jobs if job["name"] == "dependent records"}


def check(cards: Mixed) -> None:
    processes = cards.machine.processes
    cards.start_all(SECONDS)
    # A bot gives up if its first login fails, and all arrive in the first fifth.
    time.sleep(SECONDS / 5 + 2)
    wait("the bots to trade", lambda: cards.audit() > 200)
    cards.crash(NEW)
    cards.wait_for_play()
    require(cards.switches() and "done" not in cards.switches(), "no table may switch beside release 0.1.2")
    print("both releases serve the bots, and the audit passes")

    cards.is_upgraded = True
    cards.crash(OLD)
    wait("the tables to switch", lambda: cards.switches() == {"done"})
    require(processes["bots"].poll() is None, "the bots must play during the switch")
    require(processes["bots"].wait(2 * SECONDS) == 0, "no bot may fail")
    print(f"after the upgrade the tables switch, and the audit passes with {cards.audit()} postings")

    cards.kill(OLD)
    cards.launch(OLD, cards.previous)
    require(processes[OLD].wait(60) == 2, "release 0.1.2 must exit with 2")
    print((cards.machine.directory / f"{OLD}.log").read_text().splitlines()[-1])


def main() -> None:
    current, previous = (Path(path).resolve() for path in sys.argv[1:3])
    with tempfile.TemporaryDirectory() as directory, Machine(Path(directory) / "nodes") as machine:
        check(Mixed(machine, current, database_url("cards"), previous))


if __name__ == "__main__":
    main()
