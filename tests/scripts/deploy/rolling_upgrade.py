"""Replaces each node of a cluster of the last release with this build, while bots play a script game.

It fails if any request fails. Afterwards it kills a provider of each build, whose exit a watcher of the other
build must report.

usage: pg_virtualenv -t python3 rolling_upgrade.py CURRENT_PROGRAMS PREVIOUS_PROGRAMS
"""

import json
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from machine import Machine, database_url, get, run, wait
from nodes import OPS_PORT, require

COMPAT = Path(__file__).resolve().parents[2] / "compat"
# Its folder has the game as the last release has built it.
FIXTURE = COMPAT / "v4/script-dated.tar.gz"
DATE_LINE = 'defaults = "2027-02"\n'

SERVICE_MANAGERS = ["sm-1", "sm-2", "sm-3"]
GLOBAL_CACHES = ["gc-1", "gc-2", "gc-3"]
GATEWAYS = ["linkd-1", "linkd-2"]
PROVIDERS = ["game-1", "game-2"]
NODES = SERVICE_MANAGERS + GLOBAL_CACHES + GATEWAYS + PROVIDERS
STOP_SECONDS = 60

# The bots are faster than players, and the machine may be busy.
GAME_SETTINGS = [
    "game.kit.rates.requests_per_minute=100000",
    "game.kit.rates.invitations_per_minute=100000",
    "game.kit.rates.ledger_requests_per_day=1000000",
    "provider.overload.threshold=20s",
    "provider.overload.overload=40s",
    "provider.matches.tick_delay_max=10s",
    'game.scripts.secrets.receiver="unused"',
]


@dataclass(frozen=True)
class Release:
    """The directories of a build's programs, and of the game's files for it."""

    programs: Path
    folder: Path
    # The name of the program that runs a game.
    server: str = "linkstead"


@dataclass
class Cluster:
    """Two Raft groups, two gateways and two providers. Both builds get the same settings."""

    machine: Machine
    url: str

    def ops(self, name: str) -> str:
        return f"{self.machine.address(name)}:{OPS_PORT}"

    def log(self, name: str) -> str:
        return (self.machine.directory / f"{name}.log").read_text()

    def start(self, name: str, release: Release, extra: tuple[str, ...] = ()) -> None:
        managers = json.dumps([f"{self.machine.address(it)}:7720" for it in SERVICE_MANAGERS])
        node = [f"id={name}", f"ops={self.ops(name)}", f"service_manager={managers}"]
        node += ["insecure=true", "stop.propagation=1s"]

        program, role, own = self.role_of(name, release)
        flags = [f"--set={it}" for it in [*(f"node.{it}" for it in node), *own, *extra]]
        env = {"LINKSTEAD_GAME_FILE": str(release.folder / "game.toml")}
        self.machine.start(name, [str(release.programs / program), role, *flags], env)

    def role_of(self, name: str, release: Release) -> tuple[str, str, list[str]]:
        """Returns a node's program, its command and the settings of its role."""
        address = self.machine.address(name)
        if name in SERVICE_MANAGERS:
            own = ["store=raft", f"listen={address}:7720", *self.raft(name, SERVICE_MANAGERS)]
            return "linkstead", "service-manager", [f"service_manager.{it}" for it in own]

        if name in GLOBAL_CACHES:
            own = ["mode=raft", f"listen={address}:7730", *self.raft(name, GLOBAL_CACHES)]
            return "linkstead", "global-cache", [f"global_cache.{it}" for it in own]

        if name in GATEWAYS:
            own = ["auth=module", f"listen={address}:7710", f"ws_listen={address}:7711"]
            return "linkstead", "linkd", [f"linkd.{it}" for it in [*own, f"provider_listen={address}:7712"]]

        own = [f"server_id={PROVIDERS.index(name) + 1}", f"mesh.listen={address}:7750"]
        own += [f"http.listen={address}:7760", "records.global_cache=service_manager"]
        own += ["records.backend=postgres", f"records.url={self.url}"]
        return release.server, "run", [*(f"provider.{it}" for it in own), *GAME_SETTINGS]

    def raft(self, name: str, group: list[str]) -> list[str]:
        members = json.dumps([f"{it}={self.machine.address(it)}:7721" for it in group])
        listen = f"{self.machine.address(name)}:7721"
        return [f"raft.listen={listen}", f"raft.members={members}", f"raft.data_dir={name}"]

    def wait_until_ready(self) -> None:
        self.machine.wait_until_ready(NODES, OPS_PORT)

    def replace(self, name: str, release: Release, extra: tuple[str, ...] = ()) -> None:
        self.machine.stop({name: STOP_SECONDS})
        self.start(name, release, extra)
        self.wait_until_ready()

    def start_bots(self, release: Release) -> None:
        gateways = [f"{self.machine.address(it)}:7711" for it in GATEWAYS]
        game = [str(release.programs / release.server), str(release.folder)]
        self.machine.start("bots", ["node", str(COMPAT / "scripts/bots.js"), *game, *gateways])
        self.wait_for_play()

    def wait_for_play(self) -> None:
        """Returns once each bot has played a whole round from now on."""
        before = self.log("bots").count("all have played")

        def has_played() -> bool:
            require(self.machine.processes["bots"].poll() is None, f"a bot has failed: {self.log('bots')}")
            return self.log("bots").count("all have played") >= before + 3

        wait("the bots to play", has_played)

    def stop_bots(self) -> None:
        self.machine.stop({"bots": STOP_SECONDS})
        print(self.log("bots").splitlines()[-1])


def unpack(directory: Path) -> Path:
    directory.mkdir()
    files = [f"script-dated/{name}" for name in ["game.toml", "design", "dist"]]
    run("tar", "--extract", "--strip-components=1", f"--file={FIXTURE}", f"--directory={directory}", *files)
    return directory


def apply_upgrade_steps(folder: Path) -> Path:
    """Makes the changes that the changelog asks of a game."""
    file = folder / "game.toml"
    require(DATE_LINE in file.read_text(), "the game must have had the dated defaults")
    file.write_text(file.read_text().replace(DATE_LINE, ""))
    return folder


def upgrade(cluster: Cluster, previous: Release, current: Release) -> None:
    for name in NODES:
        cluster.start(name, previous)
    cluster.wait_until_ready()
    cluster.start_bots(previous)

    first, last = PROVIDERS
    steps = [(name, current) for name in NODES if name != last]
    # These move all players and matches to the new provider, back to the old one, and to the new one again.
    steps += [(last, previous), (first, current), (last, current)]
    for name, release in steps:
        cluster.replace(name, release)
        cluster.wait_for_play()
        print(f"{name} runs the {release.folder.name} build", flush=True)

    cluster.stop_bots()
    run(current.programs / "linkstead", "economy", "audit", f"--ops={cluster.ops(first)}")


def report_exit(cluster: Cluster, provider: Release, watcher: Release, watcher_name: str) -> None:
    """Kills a provider. The watcher reads the provider's settings as JSON, and ends all its leases."""
    name = PROVIDERS[0]
    machine = cluster.machine
    socket = machine.directory / f"{watcher_name}.socket"
    program = str(watcher.programs / watcher.server)
    machine.start(watcher_name, [program], {"LINKSTEAD_WATCH_EXITS": str(socket)})
    wait("the watcher to listen", lambda: "watching for the exits" in cluster.log(watcher_name))

    cluster.replace(name, provider, (f"provider.exit_watcher.socket={socket}",))
    metrics = f"http://{cluster.ops(name)}/metrics"
    wait("the provider to reach it", lambda: "linkstead_exit_watcher_connected 1" in get(metrics))

    def count_reports() -> int:
        return sum(cluster.log(it).count("its watcher reported") for it in GLOBAL_CACHES)

    def is_reported() -> bool:
        require("failed" not in cluster.log(watcher_name), cluster.log(watcher_name))
        return count_reports() > before

    before = count_reports()
    machine.processes[name].kill()
    machine.processes[name].wait()
    wait("the global cache to get the report", is_reported)

    # The watcher ends its report before it stops.
    machine.stop({watcher_name: STOP_SECONDS})
    require(is_reported(), "the report must reach each recipient")
    cluster.start(name, provider)
    cluster.wait_until_ready()
    print(f"the {watcher_name} has reported the exit of the other build", flush=True)


def main() -> None:
    programs = [Path(path).resolve() for path in sys.argv[1:3]]
    with tempfile.TemporaryDirectory() as directory, Machine(Path(directory) / "nodes") as machine:
        current = Release(programs[0], apply_upgrade_steps(unpack(machine.directory / "current")))
        previous = Release(programs[1], unpack(machine.directory / "previous"), "linkstead-server")
        cluster = Cluster(machine, database_url("camp"))

        upgrade(cluster, previous, current)
        report_exit(cluster, provider=current, watcher=previous, watcher_name="previous-watcher")
        report_exit(cluster, provider=previous, watcher=current, watcher_name="current-watcher")
        for name in NODES:
            require("panicked" not in cluster.log(name), f"{name} must not panic")


if __name__ == "__main__":
    main()
