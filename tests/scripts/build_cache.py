"""Runs a command in a copy of the current checkout, whose builds are kept between runs.

usage: build_cache.py COMMAND...

Cargo compares file times and tests embed paths, so a new clone would rebuild every package of the workspace.
The copy has a fixed path, and a file in it gets a new time exactly when its content changes. A run may be
killed at any step, so each step removes stale output before it changes a source.
"""

import fcntl
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

GIGABYTES_DEFAULT = "40"
LOCK_SECONDS_MAX = 600
# The files that git ignores and that stay in the copy.
KEPT = {Path("target"), Path("tests/lint/node_modules")}
# The entries of `target` that hold builds and tools. All others are outputs of tests.
PROFILES = ["c-library", "release", "sim", "tidy", "debug"]
TOOLS = ["c-tools", "dotnet", "site-tools", "lint-venv"]
BUILDS = ["mutants", "platforms", "install", "projects", "previous", *TOOLS, *PROFILES]
# Cargo links a profile's programs again from these.
PROFILE_PARTS = {".cargo-lock", ".cargo-artifact-lock", ".cargo-build-lock", "build", "incremental"}
LINT_RESULTS = ["target/lint-venv/cache", "tests/lint/node_modules/eslint-cache"]


class Cache:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.tree = root / "tree"
        self.target = self.tree / "target"

    def lock(self) -> None:
        """Holds the lock until this process ends. A server that a test leaves behind does not inherit it."""
        self.tree.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(self.root / "lock", os.O_CREAT | os.O_RDWR, 0o600)
        for waited in range(LOCK_SECONDS_MAX):
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return
            except BlockingIOError:
                if waited == 0:
                    print(f"waiting for another run in {self.root}", flush=True)
                time.sleep(1)
        raise TimeoutError("another run still uses it")

    def update(self, checkout: Path) -> None:
        wanted = sources(checkout)
        surplus = list(self.surplus(Path(), wanted, {parent for path in wanted for parent in path.parents}))
        changed = [path for path in wanted if content(checkout / path) != content(self.tree / path)]

        # Cargo reads the time of a link's target, so every file needs a new one before a link changes.
        if any((checkout / path).is_symlink() for path in changed):
            changed = sorted(wanted, key=lambda path: (checkout / path).is_symlink())
        # After the clock was set back, a changed source would look older than its build.
        if any(path.stat().st_mtime > time.time() + 1 for path in self.target.glob("*/build/*/*/out")):
            self.remove(self.target)
        if changed or any(path.name not in (".git", "node_modules", "__pycache__") for path in surplus):
            self.remove_outputs()
        for path in changed + surplus:
            is_deleted_input = path not in wanted and path.suffix not in ("", ".rs")
            if path.suffix == ".proto" or path.name == "build.rs" or is_deleted_input:
                self.remove_generated_code(path)
        for path in [*surplus, *map(Path, LINT_RESULTS)]:
            self.remove(self.tree / path)

        for path in changed:
            self.remove(self.tree / path)
            (self.tree / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(checkout / path, self.tree / path, follow_symlinks=False)
        self.copy_history(checkout)

    def surplus(self, directory: Path, files: set[Path], directories: set[Path]) -> Iterator[Path]:
        for entry in os.scandir(self.tree / directory):
            path = directory / entry.name
            if path in directories and entry.is_dir(follow_symlinks=False):
                yield from self.surplus(path, files, directories)
            elif path not in files and path not in KEPT:
                yield path

    def remove_outputs(self) -> None:
        outputs = [path for path in self.target.glob("*") if path.name not in BUILDS]
        for profile in PROFILES:
            outputs += [path for path in self.target.glob(f"{profile}/*") if path.name not in PROFILE_PARTS]

        # A stage must not count as passed once its files are gone.
        for path in [self.target / "passed", *outputs]:
            self.remove(path)

    def remove_generated_code(self, source: Path) -> None:
        """Cargo reruns a build script, but keeps the files that only an earlier run wrote."""
        for rules in list(self.target.glob("*/build/*/*/out/build_script_build.d")):
            words = rules.read_text(errors="replace").split()
            if any(str(parent / "build.rs") in words for parent in source.parents):
                for run in list(rules.parents[2].glob("*/run")):
                    self.remove(run.parent)

    def copy_history(self, checkout: Path) -> None:
        """Stages list the tracked files, and build earlier commits."""
        clone = self.root / "clone"
        self.remove(clone)
        git(self.root, "clone", "--quiet", "--no-checkout", str(checkout), str(clone))
        (clone / ".git").rename(self.tree / ".git")
        git(self.tree, "reset", "--quiet")
        git(self.tree, "add", "--all")

    def trim(self, bytes_max: float) -> None:
        """Removes builds until the cache fits, and that of CI last."""
        first = list(self.target.glob("*/incremental"))
        # Cargo never removes outdated libraries, which would in time displace every other build.
        first += [path for path in self.target.glob("debug") if size(path) > bytes_max * 0.75]

        for path in [*first, *(self.target / name for name in BUILDS), self.target]:
            if not path.exists():
                continue
            if size(self.root) <= bytes_max:
                return
            print(f"removing {path}: the cache exceeds {bytes_max / 1e9:g} GB", flush=True)
            self.remove(path)

    def remove(self, path: Path) -> None:
        """Renames a directory first, so that a killed run leaves no part of it in place."""
        trash = self.root / "trash"
        if trash.exists():
            shutil.rmtree(trash)

        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path.rename(trash))
        else:
            path.unlink(missing_ok=True)


def sources(checkout: Path) -> set[Path]:
    """Returns the files that git tracks or would track."""
    listed = git(checkout, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split(b"\0")
    paths = (Path(os.fsdecode(name)) for name in listed)
    return {path for path in paths if (checkout / path).is_file() or (checkout / path).is_symlink()}


def content(path: Path) -> Path | tuple[bytes, int] | None:
    if path.is_symlink():
        return path.readlink()
    return (path.read_bytes(), path.stat().st_mode & 0o100) if path.is_file() else None


def size(directory: Path) -> int:
    # A file that disappears makes du fail, but it still prints the sum.
    done = subprocess.run(["du", "-sk", directory], check=False, stdout=subprocess.PIPE)
    return int(done.stdout.split()[0]) * 1024


def git(directory: Path, *arguments: str) -> bytes:
    return subprocess.run(["git", *arguments], cwd=directory, check=True, stdout=subprocess.PIPE).stdout


def run(command: list[str], tree: Path) -> int:
    """Runs the command in a process group that ends with this process, even if that is killed."""
    # SIGTERM comes first, because nextest passes it on to the groups of its tests.
    script = "trap '' INT TERM; read finished || { kill 0; sleep 2; }; kill -9 0"
    watcher = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, process_group=0)
    with watcher:
        signal.signal(signal.SIGINT, lambda number, _: os.killpg(watcher.pid, number))
        # A background group would be stopped when a program such as apt changes the terminal's modes.
        signal.signal(signal.SIGTTOU, signal.SIG_IGN)
        status = subprocess.call(command, cwd=tree, stdin=subprocess.DEVNULL, process_group=watcher.pid)
        watcher.communicate(b"finished\n")
    return status if status >= 0 else 128 - status


def main(command: list[str]) -> int:
    gigabytes = os.environ.pop("LINKSTEAD_TEST_CACHE_GB", "") or GIGABYTES_DEFAULT
    if not gigabytes.replace(".", "", 1).isdecimal():
        sys.exit(f"LINKSTEAD_TEST_CACHE_GB is {gigabytes!r}; set it to a number, such as {GIGABYTES_DEFAULT}")
    if os.environ.get("UPDATE_EXPECT") or os.environ.get("UPDATE_HEADER"):
        sys.exit("the updated files would be lost with the copy of the checkout; use ./test.sh for this run")

    base = os.environ.pop("LINKSTEAD_TEST_CACHE", "") or os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    cache = Cache((Path(base).expanduser() / "linkstead-tests").resolve())
    checkout = Path.cwd()
    if cache.root.is_relative_to(checkout) or checkout.is_relative_to(cache.root):
        sys.exit(f"the cache {cache.root} overlaps the checkout; set LINKSTEAD_TEST_CACHE to another place")

    # A git hook's variables would direct the commands in the copy to the checkout's repository.
    for name in ["CARGO_BUILD_BUILD_DIR", "CARGO_TARGET_DIR", "GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"]:
        os.environ.pop(name, None)

    try:
        cache.lock()
        cache.update(checkout)
        cache.trim(float(gigabytes) * 1e9)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"failed to use the cache {cache.root}: {error}; running in the checkout", flush=True)
        return run(command, checkout)

    print(f"running in {cache.tree}", flush=True)
    status = run(command, cache.tree)
    cache.trim(float(gigabytes) * 1e9)
    return status


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
