"""Does what a developer does with a new project, in a folder with a space and Chinese letters in its name.

usage: play.py [--wine] LINKSTEAD

The example `cards` must be beside LINKSTEAD. With the variables of `pg_virtualenv`,
it also stores the game in that PostgreSQL.
"""

import os
import re
import runpy
import shutil
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path

from systems import ROOT, Native, Prebuilt, Server, Wine, run

CLIENT = runpy.run_path(str(ROOT / "examples/python/linkstead.py"))["Client"]
DEV = ["dev", "--base-port=0", "--set=linkd.auth=open"]


def require(holds: object, claim: str) -> None:
    if not holds:
        sys.exit(f"it is not true that {claim}")


class Game:
    """The program of the project in the current directory, and one player's coins."""

    def __init__(self, system: Native) -> None:
        system.build()
        self.system = system
        self.coins = 0
        self.port = 0

        numbers = re.findall(r"Mine\.dig (\d+):(-?\d+)", self.run("protocols"))
        self.dig_protocol = tuple(map(int, numbers[0]))

    def run(self, *arguments: str, status: int = 0) -> str:
        return run(*self.system.runner, self.system.game, *arguments, status=status)

    @contextmanager
    def dev(self, *flags: str, variables: dict[str, str] | None = None) -> Iterator[Server]:
        command = [*self.system.runner, self.system.game, *DEV, *flags]
        server = Server(command, os.environ | (variables or {}))
        try:
            self.port = int(server.wait_for(r"clients connect to [\d.]+:(\d+)")[1])
            yield server
        finally:
            server.kill()

    def dig(self, found: int = 10) -> None:
        client = CLIENT("127.0.0.1", self.port, 60)
        client.login("ann")
        reply = client.request(self.dig_protocol, b"")
        client.close()

        self.coins += found
        # Field 1 of a protobuf, below 128.
        require(reply == bytes([8, self.coins]), f"{reply!r} has the {self.coins} coins of all digs")


def try_commands(game: Game) -> None:
    require(re.search(r"test result: ok\. [1-9]", game.system.test()), "the game's tests ran")

    types = Path("网页 types/game.ts")
    game.run("types", "ts", "--out", game.system.path(types.resolve()))
    require("dig" in types.read_text("utf-8"), "the types have the handler")

    game.run("simulate", "--seeds=0..2", "--bots=4", "--seconds=10")
    game.run("dev", "--base-port=0", "--providers=2", "--bots=20", "--seconds=2", "--data-dir=bots")


def try_kill_and_stop(game: Game, *flags: str) -> None:
    with game.dev(*flags):
        game.dig()
        game.dig()

    with game.dev(*flags) as server:
        game.dig()
        for page in ["playground", "console"]:
            with urllib.request.urlopen(server.wait_for(rf"{page}\S* +(http\S+)")[1], timeout=60) as response:
                require(b"<script" in response.read(), f"the {page} is served")

        second = game.run(
            "dev", "--base-port=0", "--data-dir=second", f"--web=127.0.0.1:{game.port}", status=2
        )
        require("failed to listen" in second, "a busy port is refused")
        server.interrupt()


def try_watch(game: Game) -> None:
    with game.dev("--watch", variables=game.system.watch_variables()) as server:
        server.wait_for("waiting for a save|the new build is running")
        game.dig()

        with game.system.editing():
            source = Path("src/mine.rs")
            source.write_bytes(source.read_bytes().replace(b"coins_per_dig);", b"coins_per_dig) + 1;"))
        require("is running;" in server.wait_for("watch: (the new build|failed).*")[0], "the save is built")
        game.dig(11)
        server.interrupt()


def try_move(game: Game, other: Native) -> None:
    """The records go to the other system and back, each time after a kill."""
    home = game.system
    other.build()
    for game.system in [other, home]:
        with game.dev():
            game.dig(11)


def try_postgres(game: Game) -> None:
    url = "postgres://{PGUSER}:{PGPASSWORD}@127.0.0.1:{PGPORT}/{PGDATABASE}".format_map(os.environ)
    coins, game.coins = game.coins, 0
    try_kill_and_stop(game, "--set=provider.records.backend=postgres", f"--set=provider.records.url={url}")
    game.coins = coins


def try_data(system: Native, cards: Path) -> None:
    """A checkout with CRLF gives the same bundle."""
    for name, end in [("unix", b"\n"), ("windows", b"\r\n")]:
        shutil.copytree(ROOT / "examples/cards/design", name)
        for table in Path(name).rglob("*.csv"):
            table.write_bytes(end.join([*table.read_bytes().splitlines(), b""]))
        run(*system.runner, cards, "data", "build", system.path(Path(name).resolve()), f"--out={name}.bundle")
    require(Path("unix.bundle").read_bytes() == Path("windows.bundle").read_bytes(), "the bundles are equal")


def use_crlf() -> None:
    """Gives the current directory's files the line ends of a checkout on Windows."""
    for file in [file for file in Path().rglob("*.*") if file.is_file() and ".git" not in file.parts]:
        file.write_bytes(file.read_bytes().replace(b"\r\n", b"\n").replace(b"\n", b"\r\n"))


def try_ready_server(system: Native, linkstead: Path) -> None:
    server = [*system.runner, linkstead]
    run(*server, "new", "ready-game", "--language=none")

    with chdir("ready-game"):
        use_crlf()
        run(*server, "data", "check")
        dev = [*server, "dev", "--base-port=0", "--bots=10", "--seconds=2"]
        run(*dev)
        run(*dev, "--linkds=2", "--providers=2", "--set=provider.records.backend=sled", "--data-dir=sled")


def try_scripts(system: Native, linkstead: Path) -> None:
    server = [*system.runner, linkstead]
    run(*server, "new", "script-game", "--language=typescript")

    with chdir("script-game"):
        use_crlf()
        # Under Wine, the server needs the esbuild of Windows.
        flags = ["--os=win32"] if isinstance(system, Wine) else []
        run(shutil.which("npm") or "npm", "install", "--ignore-scripts", "--no-audit", *flags)
        run(*server, "dev", "--base-port=0", "--bots=10", "--seconds=2")
        run(*server, "simulate", "--seeds=0..1", "--bots=4")


def play(system: Native, linkstead: Path) -> None:
    command = [*system.runner, linkstead]
    try_data(system, linkstead.with_stem("cards"))
    try_ready_server(system, linkstead)
    try_scripts(system, linkstead)
    run(*command, "new", "my-game", "--path", system.path(ROOT))

    with chdir("my-game"):
        use_crlf()
        game = Game(system)
        try_commands(game)
        try_kill_and_stop(game)
        if "PGPORT" in os.environ:
            try_postgres(game)
        try_watch(game)
        if isinstance(system, Wine):
            try_move(game, Prebuilt())


def main() -> None:
    if sys.argv[1:-1] not in ([], ["--wine"]) or not Path(sys.argv[-1]).is_file() or len(sys.argv) < 2:
        sys.exit(__doc__)

    linkstead = Path(sys.argv[-1]).resolve()
    system = Wine(linkstead) if "--wine" in sys.argv else Native()
    with (
        tempfile.TemporaryDirectory(suffix=" 我的游戏", ignore_cleanup_errors=True) as scratch,
        chdir(scratch),
    ):
        play(system, linkstead)
    print("all steps passed")


if __name__ == "__main__":
    main()
