"""Runs containers as local processes. Each gets a loopback address, and directories for its mounts."""

import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Self

WAIT_SECONDS = 120
# Not through a proxy of the environment: every server here is local.
LOCAL = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    """Runs a command that must succeed, and returns its output."""
    return subprocess.check_output(command, text=True, env={**os.environ, **(env or {})}, timeout=300)


def get(url: str) -> str:
    with LOCAL.open(url, timeout=5) as response:
        return str(response.read().decode())


def wait(what: str, is_done: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS
    while time.monotonic() < deadline:
        try:
            if is_done():
                return
        except OSError:
            pass
        time.sleep(0.2)
    raise TimeoutError(f"timed out waiting for {what}")


def database_url(name: str) -> str:
    """Creates a database on the server of pg_virtualenv."""
    run("createdb", name)
    return "postgres://{PGUSER}:{PGPASSWORD}@127.0.0.1:{PGPORT}/".format(**os.environ) + name


def check_config(program: str, command: str, args: list[str], env: dict[str, str]) -> None:
    """Validates a container's real addresses, because some settings are allowed only on loopback."""
    run(program, "check-config", *([] if command == "run" else ["--role", command]), *args, env=env)


def replace_all(text: str, replacements: dict[str, str]) -> str:
    longest_first = sorted(replacements, key=len, reverse=True)
    return re.sub("|".join(map(re.escape, longest_first)), lambda found: replacements[found[0]], text)


@dataclass
class Machine:
    """The processes of one check. On an error, prints their logs."""

    directory: Path
    processes: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)
    addresses: dict[str, str] = field(default_factory=dict)

    def address(self, name: str) -> str:
        return self.addresses.setdefault(name, f"127.77.{os.getpid() % 256}.{len(self.addresses) + 1}")

    def start(self, name: str, command: list[str], env: dict[str, str] | None = None) -> None:
        with (self.directory / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen(
                command, env={**os.environ, **(env or {})}, stdout=log, stderr=log, cwd=self.directory
            )

    def wait_until_ready(self, names: list[str], port: int) -> None:
        for name in names:
            url = f"http://{self.address(name)}:{port}/readyz"
            wait(f"{name} to be ready", partial(get, url))

    def stop(self, graces: dict[str, int]) -> None:
        """Sends SIGTERM to these processes. Each must exit cleanly within its grace period in seconds."""
        began = time.monotonic()
        for name in graces:
            self.processes[name].terminate()
        for name, grace in graces.items():
            if code := self.processes[name].wait(began + grace - time.monotonic()):
                raise RuntimeError(f"{name} exited with {code} after SIGTERM")

    def __enter__(self) -> Self:
        self.directory.mkdir()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        for name, process in reversed(self.processes.items()):
            # nginx stops its workers only if it is not killed.
            process.terminate() if name == "nginx" else process.kill()
            process.wait()
            if error:
                lines = (self.directory / f"{name}.log").read_text(errors="replace").splitlines()
                print(f"--- {name}", *lines[-6:], sep="\n")
