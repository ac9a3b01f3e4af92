"""Builds and runs a game on this system with cargo, or for Windows under Wine."""

import json
import os
import queue
import re
import shlex
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BUILD_GAME = ROOT / "tests/scripts/prebuilt/build_game.py"
WINDOWS = "x86_64-pc-windows-gnu"
# A build of `dev --watch` on a slow machine fits in it.
PATIENCE_SECONDS = 300

Word = str | Path


def run(*command: Word, status: int = 0, env: dict[str, str] | None = None) -> str:
    """Returns the output of a command, and fails unless it has this exit code."""
    print("$", *command, flush=True)
    done = subprocess.run(command, env=env, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    output = done.stdout.decode()
    if done.returncode != status:
        sys.exit(f"{output}\nthe exit code is {done.returncode}, not {status}")
    return output


class Server:
    """A running program, whose output is shown and searched."""

    def __init__(self, command: list[Word], env: dict[str, str]) -> None:
        print("$", *command, "&", flush=True)
        group = getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0)
        self.process = subprocess.Popen(
            command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, creationflags=group
        )
        self.lines: queue.Queue[str | None] = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or []:
            print(" ", text := line.decode().rstrip(), flush=True)
            self.lines.put(text)
        self.lines.put(None)

    def wait_for(self, pattern: str) -> re.Match[str]:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (line := self.lines.get(timeout=max(0, deadline - time.monotonic()))) is not None:
            if found := re.search(pattern, line):
                return found
        sys.exit(f"the program ended without {pattern!r}")

    def interrupt(self) -> None:
        """Wine turns SIGINT into Ctrl-C. Windows sends only Ctrl-Break to a single program."""
        self.process.send_signal(getattr(signal, "CTRL_BREAK_EVENT", signal.SIGINT))
        self.wait_for("stopped$")
        if status := self.process.wait(PATIENCE_SECONDS):
            sys.exit(f"the stop ended with {status}")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Native:
    """This system. The current directory is the game's."""

    def __init__(self) -> None:
        self.runner: list[Word] = []
        self.game = Path("target/debug/my-game" + (".exe" if os.name == "nt" else ""))

    def path(self, path: Path) -> str:
        return str(path)

    def build(self) -> None:
        run("cargo", "build")

    def test(self) -> str:
        return run("cargo", "test")

    def watch_variables(self) -> dict[str, str]:
        return {"CARGO_MANIFEST_DIR": self.path(Path.cwd()), "CARGO_PKG_NAME": "my-game"}

    @contextmanager
    def editing(self) -> Iterator[None]:
        yield


class Wine(Native):
    """The game is compiled against the libraries of the build for Windows, which has `linkstead`."""

    def __init__(self, linkstead: Path) -> None:
        self.runner = ["wine"]
        self.game = Path("target/debug/my-game.exe")

        # Wine's services inherit the output of the first program, and would keep its pipe open.
        for start in [["wineserver", "--persistent=30"], ["wine", "cmd", "/c", "exit"]]:
            subprocess.run(start, check=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

        builds = linkstead.parents[2]
        flags = os.environ[f"CARGO_TARGET_{WINDOWS.upper().replace('-', '_')}_RUSTFLAGS"].split()
        self.flags = [f"--target={WINDOWS}", *flags]
        messages = builds / f"{WINDOWS}.json"
        for message in map(json.loads, messages.read_text().splitlines()):
            self.flags += [f"-L{path}" for path in message.get("linked_paths", [])]

        self.env = os.environ | {
            "CARGO_TARGET_DIR": str(builds),
            "LINKSTEAD_TEST_BUILD": str(messages),
            "LINKSTEAD_TEST_RUSTFLAGS": shlex.join(self.flags),
        }

    def path(self, path: Path) -> str:
        return "Z:" + str(path).replace("/", "\\")

    def compile(self, to: str) -> None:
        Path(to).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(run(BUILD_GAME, "build", env=self.env).strip(), to)

    def build(self) -> None:
        self.compile(artifact := "target/debug/build/my-game/0123456789abcdef/out/my_game.exe")
        self.game.hardlink_to(artifact)

    def test(self) -> str:
        return "".join(run("wine", test) for test in run(BUILD_GAME, "tests", env=self.env).splitlines())

    def watch_variables(self) -> dict[str, str]:
        cargo = Path("target/cargo.exe").resolve()
        run("rustc", "--edition=2024", *self.flags, Path(__file__).with_name("cargo.rs"), "-o", cargo)
        return super().watch_variables() | {"CARGO": self.path(cargo)}

    @contextmanager
    def editing(self) -> Iterator[None]:
        (marker := Path("target/compiling")).touch()
        yield
        self.compile("target/next.exe")
        marker.unlink()


class Prebuilt(Native):
    """Linux, with the libraries of the test build."""

    def build(self) -> None:
        run(BUILD_GAME, "build")
