"""Audits the ledger of cards while bots play, prices change, and providers and PostgreSQL are killed.

usage: pg_virtualenv -t python3 economy.py PROGRAMS SECONDS
"""

import csv
import itertools
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from machine import Machine, database_url, run, wait
from nodes import OPS_PORT, Nodes, require

DESIGN = Path(__file__).parents[3] / "examples/cards/design"
PROVIDERS = ["game-1", "game-2"]
# The bots' steps that must have succeeded.
STEPS = ["buy", "buy at a new price", "complete a trade", "Mail.claim"]
BOTS = 20
EXIT_UNREACHABLE = 3


@dataclass
class Cards(Nodes):
    """The services, a gateway, two providers and the bots."""

    url: str

    def start_provider(self, name: str) -> None:
        self.launch(name, self.current)
        self.machine.wait_until_ready([name], OPS_PORT)

    def launch(self, name: str, programs: Path) -> None:
        address = self.machine.address(name)
        settings = [f"server_id={PROVIDERS.index(name) + 1}", f"mesh.listen={address}:7750"]
        settings += [f"http.listen={address}:7760", "records.global_cache=service_manager"]
        settings += ["records.backend=postgres", f"records.url={self.url}"]
        self.start(name, [str(programs / "cards")], [f"provider.{one}" for one in settings])

    def start_all(self, seconds: int) -> None:
        self.start_services()
        address = self.machine.address("linkd")
        settings = ["auth=module", f"listen={address}:7710", f"ws_listen={address}:7711"]
        settings.append(f"provider_listen={address}:7712")
        self.start("linkd", [str(self.current / "linkstead"), "linkd"], [f"linkd.{one}" for one in settings])
        for name in PROVIDERS:
            self.start_provider(name)
        self.machine.wait_until_ready(["linkd"], OPS_PORT)
        flags = [f"--addrs={address}:7710", f"--bots={BOTS}", f"--seconds={seconds}", "--resume", "--json"]
        self.machine.start("bots", [str(self.current / "cards"), "bots", *flags])

    def crash(self, name: str) -> None:
        if name in PROVIDERS:
            require(self.machine.processes[name].poll() is None, f"{name} must not exit by itself")
            self.kill(name)
            self.start_provider(name)
            return
        directory = Path(run("psql", "-Atc", "show data_directory").strip())
        postmaster = (directory / "postmaster.pid").read_text().split()[0]
        run("kill", "-STOP", postmaster)
        run("kill", "-KILL", *run("pgrep", "--parent", postmaster).split(), postmaster)
        wait("PostgreSQL to exit", lambda: not Path("/proc", postmaster).exists())
        start = ["pg_ctlcluster", os.environ["PGVERSION"], "regress", "start"]
        wait("PostgreSQL to start", lambda: subprocess.call(start) == 0)

    def raise_prices(self) -> None:
        shop = Path(shutil.copytree(DESIGN, self.machine.directory / "design")) / "shop.csv"
        header, *offers = csv.reader(shop.read_text().splitlines())
        price = header.index("price")
        for offer in offers:
            offer[price] = str(int(offer[price]) + 1)
        with shop.open("w", newline="") as file:
            csv.writer(file).writerows([header, *offers])
        print(
            run(self.current / "cards", "data", "publish", shop.parent, "--ops", self.ops("service-manager"))
        )

    def audit(self) -> int:
        """Returns the number of postings. Repeats an unfinished audit, and raises on a mismatch."""
        command = ["economy", "audit", "--json", "--ops", self.ops("service-manager")]
        reports: list[str] = []

        def has_finished() -> bool:
            try:
                reports.append(run(self.current / "linkstead", *command))
            except subprocess.CalledProcessError as error:
                require(error.returncode == EXIT_UNREACHABLE, f"the audit must pass: {error.output}")
            return bool(reports)

        wait("an audit to finish", has_finished)
        return int(json.loads(reports[0])["postings"])

    def wait_for_play(self) -> int:
        """Returns the number of postings once it has grown, or the bots have ended."""
        before = self.audit()
        wait(
            "the bots to play",
            lambda: self.machine.processes["bots"].poll() is not None or self.audit() > before,
        )
        return before


def check(cards: Cards, seconds: int) -> None:
    cards.start_all(seconds)
    bots = cards.machine.processes["bots"]
    victims = itertools.cycle([PROVIDERS[0], "PostgreSQL", PROVIDERS[1]])
    kills = 0
    # A bot gives up if its first login fails. At least one arrives per second, and all in the first fifth.
    time.sleep(min(seconds / 5, BOTS) + 1)
    while bots.poll() is None:
        victim = next(victims)
        cards.crash(victim)
        kills += 1
        print(f"killed {victim}; the audit passes with {cards.wait_for_play()} postings", flush=True)
        if kills == 1:
            cards.raise_prices()
        time.sleep(random.uniform(1, 1 + seconds / 40))
    require(bots.returncode == 0, "no bot may fail")
    require(kills > len(PROVIDERS), "the run must be long enough to kill each process")
    steps = json.loads((cards.machine.directory / "bots.log").read_text().splitlines()[-1])["steps"]
    counts = {step: steps.get(step, {}).get("count", 0) for step in STEPS}
    # The last audit reads only stored records.
    for name in PROVIDERS:
        cards.crash(name)
        log = (cards.machine.directory / f"{name}.log").read_text()
        require("panicked" not in log, f"{name} must not panic")
    print(json.dumps({"kills": kills, "postings": cards.audit(), **counts}))
    require(all(counts.values()), "each step must have succeeded")


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, Machine(Path(directory) / "nodes") as machine:
        check(Cards(machine, Path(sys.argv[1]).resolve(), database_url("cards")), int(sys.argv[2]))


if __name__ == "__main__":
    main()
