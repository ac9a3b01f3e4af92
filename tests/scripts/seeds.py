#!/usr/bin/env python3
"""Runs the simulators on all cores, each seed in a process of its own. The commit gives the first seed."""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from pathlib import Path

GAMES = ["bazaar", "cards", "skirmish", "village"]
# The roots of the test binaries in which each test named `seeded_SETTING` is a simulator.
SUITES = {
    "shells": "tests/tests/it/main.rs",
    "raft": "crates/consensus/tests/it/main.rs",
    "control": "crates/control/src/lib.rs",
    "presence": "provider/src/lib.rs",
}
FAMILIES = ["cluster", "records", *SUITES, *GAMES]
# Games, with a name and the settings of a commit mode other than the default.
COMMIT_MODES = [
    ("skirmish", "bounded_loss", ["commit=every_n"]),
    ("skirmish", "results_only", ["commit=results_only"]),
    ("village", "every_n", ["commit=every_n"]),
]
MINUTES_DEFAULT = 10
SEED_SECONDS_MAX = 600
OUTPUT_LINES_MAX = 40


@dataclass(eq=False)
class Simulator:
    # FAMILY or FAMILY:SETTING.
    name: str
    # `{seed}` stands for the seed.
    command: list[str]
    # Its share of the time, relative to the others.
    weight: int = 1
    seeds: Sequence[int] = ()
    started: int = 0
    seconds: float = 0
    failed: list[int] = field(default_factory=list)

    def command_for(self, seed: int) -> list[str]:
        return [word.replace("{seed}", str(seed)) for word in self.command]

    def is_named(self, name: str) -> bool:
        return name in (self.name, self.name.partition(":")[0])


def find_simulators(build: Path) -> Iterator[Simulator]:
    """Asks the programs for their settings, so that a new setting needs no entry here."""
    programs = {}
    for message in map(json.loads, build.read_text().splitlines()):
        if message.get("executable"):
            target = message["target"]
            key = os.path.relpath(target["src_path"]) if message["profile"]["test"] else target["name"]
            programs[key] = message["executable"]

    yield Simulator("cluster", [programs["sim"], "{seed}"], weight=3)
    for setting in output_of(programs["sim"], "--settings").split():
        yield Simulator(f"records:{setting}", [programs["sim"], f"--records={setting}", "{seed}"])

    for family, source in SUITES.items():
        for test, setting in re.findall(
            r"(?m)^(.*::seeded_(\w+)): test$", output_of(programs[source], "--list")
        ):
            command = ["env", "LINKSTEAD_TEST_SEED={seed}", programs[source], "--exact", test]
            yield Simulator(f"{family}:{setting}", command)

    for game in GAMES:
        command = [programs[game], "simulate", "--seeds={seed}..={seed}", "--keep-going"]
        yield Simulator(game, command, weight=5)
        yield Simulator(f"{game}:lasting", [*command, "--lasting-fault"], weight=5)
        yield Simulator(f"{game}:twice", [*command, "--twice"], weight=2)

    for game, name, settings in COMMIT_MODES:
        command = [programs[game], "simulate", "--seeds={seed}..={seed}", "--keep-going"]
        command += [f"--set=provider.matches.{setting}" for setting in settings]
        yield Simulator(f"{game}:{name}", command, weight=3)


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def seeds_of_commit() -> range:
    try:
        first = int(output_of("git", "rev-parse", "HEAD")[:8], 16)
    except subprocess.CalledProcessError:
        sys.exit("failed to choose the seeds: there is no commit; pass --seeds FROM..TO")
    return range(first, sys.maxsize)


def pin(simulators: list[Simulator], file: Path) -> None:
    by_name = {simulator.name: simulator for simulator in simulators}
    for number, line in enumerate(file.read_text("utf-8-sig").splitlines(), 1):
        match line.partition("#")[0].split():
            case []:
                pass
            case [name, seed] if name in by_name and seed.isdecimal():
                by_name[name].seeds = [*by_name[name].seeds, int(seed)]
            case _:
                sys.exit(f"{file}:{number}: expected SIMULATOR SEED, with one of {', '.join(by_name)}")


def search(simulators: list[Simulator], seconds: float, jobs: int) -> None:
    """Runs at least one seed of each simulator. A simulator gets no more seeds after a failure."""
    deadline = time.monotonic() + seconds
    running: dict[Future[tuple[float, str | None]], tuple[Simulator, int]] = {}
    with ThreadPoolExecutor(jobs) as pool:
        while True:
            has_time = time.monotonic() < deadline
            due = [it for it in simulators if it.started < len(it.seeds) and not it.failed]
            due = [it for it in due if has_time or it.started == 0]
            if due and len(running) < jobs:
                simulator = min(due, key=lambda it: (it.seconds / it.weight, it.started))
                seed = simulator.seeds[simulator.started]
                simulator.started += 1
                running[pool.submit(run_seed, simulator.command_for(seed))] = (simulator, seed)
                continue
            if not running:
                return

            for future in wait(running, return_when=FIRST_COMPLETED).done:
                simulator, seed = running.pop(future)
                took, failure = future.result()
                simulator.seconds += took
                if failure is not None:
                    simulator.failed.append(seed)
                    print(f"\n--- {simulator.name} {seed} FAILED\n{failure}", flush=True)


def run_seed(command: list[str]) -> tuple[float, str | None]:
    """Returns the seconds, and the end of the output if the seed fails."""
    began = time.monotonic()
    try:
        environment = os.environ | {"RUST_BACKTRACE": "0"}
        subprocess.check_output(command, stderr=subprocess.STDOUT, timeout=SEED_SECONDS_MAX, env=environment)
        failure = None
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        lines = (error.output or b"").decode(errors="replace").splitlines()
        failure = "\n".join([*lines[-OUTPUT_LINES_MAX:], str(error)])
    return time.monotonic() - began, failure


def report(simulators: list[Simulator]) -> int:
    for it in sorted(simulators, key=lambda it: it.seconds):
        print(f"{it.seconds:7.1f} s {it.started:6} seeds from {it.seeds[0]:<10}  {it.name}")

    failures = [(simulator, seed) for simulator in simulators for seed in simulator.failed]
    for simulator, seed in failures:
        print(f"FAILED; pin it in tests/seeds.txt: {simulator.name} {seed}")
        print(f"  replay: {shlex.join(simulator.command_for(seed))}")
    print(f"{sum(it.started for it in simulators) - len(failures)} passed, {len(failures)} failed")
    return 1 if failures else 0


def parse_range(text: str) -> range:
    found = re.fullmatch(r"(\d{1,15})(?:\.\.(\d{1,15}))?", text)
    if not found or not (seeds := range(int(found[1]), int(found[2] or int(found[1]) + 1))):
        raise argparse.ArgumentTypeError(f"expected a seed, or a range that is not empty, not {text!r}")
    return seeds


def parse_arguments() -> argparse.Namespace:
    usage = "./test.sh seeds [MINUTES] [--seeds FROM..TO] [SIMULATOR[:SETTING]...]"
    parser = argparse.ArgumentParser(prog="./test.sh seeds", usage=usage, description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SIMULATOR", help=", ".join(FAMILIES))
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--seeds", type=parse_range, help="these seeds; without MINUTES, all of them")
    choice.add_argument("--pinned", type=Path, metavar="FILE", help="the seeds of this file")
    # Cargo's JSON messages. Without them, only the arguments are checked.
    parser.add_argument("--build", type=Path, help=argparse.SUPPRESS)
    arguments = parser.parse_intermixed_args()
    if arguments.pinned and not arguments.pinned.is_file():
        parser.error(f"there is no file {arguments.pinned}")

    arguments.minutes = float("inf") if arguments.seeds or arguments.pinned else MINUTES_DEFAULT
    if arguments.names and re.fullmatch(r"\d*\.?\d+", arguments.names[0]):
        arguments.minutes = float(arguments.names.pop(0))
    for name in arguments.names:
        if name.partition(":")[0] not in FAMILIES:
            parser.error(f"{name!r} is neither a number of minutes nor one of {', '.join(FAMILIES)}")
    return arguments


def main(arguments: argparse.Namespace) -> int:
    if not arguments.build:
        return 0

    simulators = list(find_simulators(arguments.build))
    names = arguments.names or FAMILIES
    for name in names:
        if not any(it.is_named(name) for it in simulators):
            sys.exit(f"there is no simulator {name}; there are {', '.join(it.name for it in simulators)}")

    if arguments.pinned:
        pin(simulators, arguments.pinned)
    else:
        seeds = arguments.seeds or seeds_of_commit()
        for simulator in simulators:
            simulator.seeds = seeds

    simulators = [it for it in simulators if it.seeds and any(map(it.is_named, names))]
    if not simulators:
        sys.exit(f"{arguments.pinned} has no seed for {', '.join(names)}")

    print(f"running {len(simulators)} simulators", flush=True)
    search(simulators, arguments.minutes * 60, os.cpu_count() or 1)
    return report(simulators)


if __name__ == "__main__":
    sys.exit(main(parse_arguments()))
