#!/usr/bin/env python3
"""Runs the benchmarks, and rewrites their figures in docs/benchmarks.md and in the pages that quote it.

A table replaces the text between `<!-- report: NAME -->` and `<!-- end -->`.
"""

import argparse
import json
import re
import subprocess
import sys
from pathlib import Path

import headlines
from tables import TABLES, Run

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs/benchmarks.md"


def workloads(names: str) -> str:
    return " ".join(f"--workload {name}" for name in names.split())


COMMANDS = {
    "nakama": "nakama --binary PATH --seconds 3 --idle-seconds 15",
    "relay": "nakama --binary PATH --seconds 3 --workload relay",
    "javascript": "nakama --binary PATH --seconds 3 --workload script",
    "script": "script --seconds 3 --workload transfer",
    "rules": "script " + workloads("move payout calls"),
    "reloads": "script " + workloads("publication memory"),
    "transfer": "transfer --seconds 2 " + workloads("uniform parallel-hot shared shared-hot"),
    "ledger": "kit --seconds 2 --workload transfers",
    "cold": "txn --backend postgres --seconds 0.6",
    "forward": "forward --baseline haproxy --seconds 1 " + workloads("1x1 64x1 64x16"),
    "room": "fanout --baseline colyseus --seconds 1.5",
    "real-time": "colyseus",
    "acquire": "acquire --baseline redis --seconds 1 --workload modify-64",
    "redirect": "redirect --baseline nats --seconds 1 --workload hash-1024",
    "raft": "raft --baseline etcd --seconds 1 " + workloads("commands-1 commands-1024"),
    "connections": "connections",
    "capacity": "capacity --seconds 3 " + workloads("1x10000 8x10000"),
    "query": "query --seconds 2 " + workloads("view-wallets view-shared"),
    "matches": "match --workload limit --backend postgres --seconds 2",
    "kill": "transfer --workload kill",
    "failover": "failover --workload grants --rounds 5",
    "storm": "storm --seconds 5",
    "restart": "restart --rounds 1 --seconds 3",
}


def measure(program: list[str], name: str, nakama: str) -> Run:
    arguments = [nakama if word == "PATH" else word for word in COMMANDS[name].split()]
    try:
        output = subprocess.check_output([*program, *arguments, "--json"], text=True)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"failed to run `bench {COMMANDS[name]}`: {error}")

    print(output, end="", flush=True)
    return [json.loads(line) for line in output.splitlines()]


def replace_section(path: Path, name: str, text: str) -> None:
    page = path.read_text(encoding="utf-8")
    found = re.search(f"<!-- report: {name} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    if not found:
        sys.exit(f"failed to write the report: {path} has no section `{name}`")
    path.write_text(f"{page[: found.start(1)]}\n{text}\n\n{page[found.end(1) :]}", encoding="utf-8")


def write_tables(name: str, runs: list[Run]) -> None:
    """Writes the tables of a benchmark, with its command above the first one."""
    count = "one run" if len(runs) == 1 else f"{len(runs)} runs"
    for section, render in TABLES.items():
        if section == name:
            command = f"```sh\nlinkstead bench {COMMANDS[name]}  # {count}\n```"
            replace_section(PAGE, section, f"{command}\n\n{render(runs)}")
        elif section.startswith(f"{name}-"):
            replace_section(PAGE, section, render(runs))


def write_headlines() -> None:
    for path, text in headlines.render(PAGE.read_text(encoding="utf-8")).items():
        replace_section(ROOT / path, "headlines", text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", choices=COMMANDS, help="a benchmark; may be repeated")
    parser.add_argument("--program", help="a built linkstead-bench; by default cargo builds it")
    parser.add_argument("--nakama", help="the program of Nakama 3")
    parser.add_argument("--runs", type=int, choices=range(1, 10), default=3, help="runs of each benchmark")
    parser.add_argument("--readmes", action="store_true", help="only copy the page's figures to other pages")
    arguments = parser.parse_args()

    names = [] if arguments.readmes else arguments.only or list(COMMANDS)
    if {"nakama", "relay", "javascript"} & set(names) and not arguments.nakama:
        parser.error("pass --nakama, or select other benchmarks with --only")

    cargo = ["cargo", "run", "-q", "--release", f"--manifest-path={ROOT / 'Cargo.toml'}", "--", "bench"]
    program = [arguments.program] if arguments.program else cargo
    for name in names:
        write_tables(name, [measure(program, name, arguments.nakama) for _ in range(arguments.runs)])
    write_headlines()


if __name__ == "__main__":
    main()
