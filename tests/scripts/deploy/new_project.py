"""Deploys the game of `linkstead new` from the chart's rendered files, and kills one of its providers."""

import contextlib
from pathlib import Path

from apiserver import ApiServer
from chart import Release, issue_certificates, pods_of, render
from machine import Machine, database_url, run, wait

ROOT = Path.cwd()
VALUES = [
    'linkd.auth="module"',
    'providers.game.image.repository="my-game"',
    "providers.game.replicas=2",
    "control.enabled=false",
    *[f"{role}.replicas=1" for role in ("serviceManager", "globalCache", "linkd")],
]


def build_game(directory: Path) -> Path:
    run("linkstead", "new", directory, "--path", ROOT)
    with contextlib.chdir(directory):
        return Path(run(ROOT / "tests/scripts/prebuilt/build_game.py", "build").strip())


def check_new_project(
    machine: Machine, server: ApiServer, certs: Path, secrets: dict[str, dict[str, str]]
) -> None:
    game = build_game(machine.directory / "my-game")
    objects = server.dry_run_all(render(*VALUES))
    objects += issue_certificates(server, certs, pods_of(objects))
    release = Release(machine, objects, secrets | {"database": {"url": database_url("project")}})
    release.programs["my-game"] = str(game)

    def play() -> None:
        """The bots log in as guests, which only the game's own login admits."""
        linkd = f"--addrs={machine.address('prod-linkd-0')}:7710"
        print(run(game, "bots", linkd, f"--tls-ca={certs / 'ca.pem'}", "--bots=10", "--seconds=3"), end="")

    def wait_for_log(name: str, text: str) -> None:
        wait(f"{name} to log {text!r}", lambda: text in (machine.directory / f"{name}.log").read_text())

    for pod in release.pods:
        release.start(pod)
    machine.wait_until_ready([pod.name for pod in release.pods], 7792)
    play()

    # The subcommand `watch-exit`, which runs the game's `main`, prints another line.
    wait_for_log("prod-game-1-exit-watcher", "watching for the exits of providers on ")
    machine.processes["prod-game-1"].kill()
    wait_for_log("prod-global-cache-0", "its watcher reported that its process has exited")
    play()
    machine.stop({"prod-game-1-exit-watcher": 5})
