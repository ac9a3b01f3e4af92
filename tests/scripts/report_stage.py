#!/usr/bin/env python3
"""Prints what explains the result of one stage of test.sh, and removes the logs that are not needed.

usage: report_stage.py NAME VERDICT OUTPUT LOGS

OUTPUT is the stage's output. LOGS holds nextest's `junit.xml`, if it ran, and a directory `BINARY/TEST` with
the logs of each test's child processes. The report's size is bounded, because CI may keep only the end.
"""

import re
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

SLOWEST_MAX = 10
DETAILED_MAX = 3
NAMED_MAX = 30
LOGS_MAX = 5
LOG_LINES_MAX = 8
OUTPUT_LINES_MAX = 30
RESTARTS_MAX = 5
COLUMNS_MAX = 240
LOG_BYTES_MAX = 1 << 20
RESTARTS = "restarts.txt"
# The first line of a failure, which can be far from the end of the output.
CAUSE = re.compile(r"panicked at|exited unexpectedly|^Error: |[Aa]ssertion fail|PANIC|got signal")
# Stack frames of the standard libraries and of the runtime.
NOISE = re.compile(r"^ +\d+: +<?(core|std|alloc|tokio|__rustc)::|^ +at .*(/rustc/|/tokio-\d|node:internal)")
COLOUR = re.compile(r"\x1b\[[0-9;]*m")


@dataclass
class Test:
    name: str
    # The directory of its children's logs, which may not exist.
    logs: Path
    output: list[str]
    failure: str | None = None
    seconds: float = 0


def main(name: str, verdict: str, output: Path, logs: Path) -> None:
    lines = split(output.read_text(errors="replace"))
    tests = nextest_results(logs)
    if tests:
        print(f"\n=== {name}: the slowest of {len(tests)} tests")
        for test in sorted(tests, key=lambda test: -test.seconds)[:SLOWEST_MAX]:
            show([f"{test.seconds:6.1f} s  {test.name}"])
        report_suites(name, tests)
    directories = sorted(path for path in logs.glob("*/*") if path.is_dir())
    needed = report_restarts(name, directories)
    if verdict != "ok":
        print(f"\n=== {name} FAILED")
        failed = [test for test in tests if test.failure] or libtest_failures(lines, directories)
        if failed:
            report_failures(failed)
        else:
            report_output(lines, [] if tests else directories)
        # Only nextest attributes every log to its test.
        needed += [test.logs for test in failed] if tests else directories
        logs.mkdir(parents=True, exist_ok=True)
        shutil.copy(output, logs / "output.txt")
        print(f"The whole output and logs are in {logs}")
    remove_others(logs, directories, needed)


def report_suites(name: str, tests: list[Test]) -> None:
    """A suite is a top-level module of a test binary."""
    suites: dict[str, list[float]] = {}
    for test in tests:
        binary, _, path = test.name.partition(" ")
        suites.setdefault(f"{binary} {path.split('::')[0]}" if "::" in path else binary, []).append(
            test.seconds
        )

    print(f"\n=== {name}: the costliest of {len(suites)} suites, by the sum of their tests' wall times")
    for suite in sorted(suites, key=lambda suite: -sum(suites[suite]))[:SLOWEST_MAX]:
        show([f"{sum(suites[suite]):6.1f} s  {len(suites[suite]):4} tests  {suite}"])


def nextest_results(logs: Path) -> list[Test]:
    try:
        cases = ElementTree.parse(logs / "junit.xml").iter("testcase")
    except (OSError, ElementTree.ParseError):
        return []
    tests = []
    for case in cases:
        binary = case.get("classname", "")
        name = case.get("name", "")
        output = split(case.findtext("system-out", "") + "\n" + case.findtext("system-err", ""))
        kinds = [child.get("type", "failure") for child in case if child.tag in ("failure", "error")]
        test = Test(f"{binary} {name}", logs / binary / name, output, kinds[0] if kinds else None)
        test.seconds = float(case.get("time", 0))
        tests.append(test)
    return tests


def libtest_failures(lines: list[str], directories: list[Path]) -> list[Test]:
    """Reads the failures in the output of `cargo test`."""
    tests = []
    pattern = r"^---- (.+?) stdout ----$(.*?)(?=^---- |^failures:$|\Z)"
    for name, output in re.findall(pattern, "\n".join(lines), re.MULTILINE | re.DOTALL):
        logs = next((path for path in directories if path.name == name), Path("/dev/null"))
        tests.append(Test(name, logs, split(output), "test failure"))
    return tests


def report_restarts(name: str, directories: list[Path]) -> list[Path]:
    """Lists the tests in which a server exited by itself, and returns their directories."""
    restarted = [path for path in directories if (path / RESTARTS).exists()]
    if restarted:
        print(f"\n=== {name}: servers exited by themselves and were restarted in {len(restarted)} tests")
    for path in restarted[:RESTARTS_MAX]:
        print(path)
        show(read_end(path / RESTARTS)[-RESTARTS_MAX:])
    return restarted


def report_failures(failed: list[Test]) -> None:
    for test in failed[:DETAILED_MAX]:
        print(f"\n--- {test.name}: {test.failure}")
        show(excerpt(test.output, OUTPUT_LINES_MAX))
        report_logs(test.logs)
    print(f"\nFailed tests: {len(failed)}")
    for test in failed[:NAMED_MAX]:
        start = first_cause(test.output)
        cause = test.failure if start is None else " ".join(test.output[start : start + 2])
        show([test.name, f"    {cause}"])
    if len(failed) > NAMED_MAX:
        show([f"and {len(failed) - NAMED_MAX} more"])


def report_output(lines: list[str], directories: list[Path]) -> None:
    """Shows Node's list of failed tests, or else the end of the output."""
    start = next((index for index, line in enumerate(lines) if line.endswith("failing tests:")), None)
    if start is None:
        show(lines[-OUTPUT_LINES_MAX:])
    else:
        show(lines[start : start + 3 * OUTPUT_LINES_MAX])
    for path in sorted(directories, key=modified)[-DETAILED_MAX:]:
        report_logs(path)


def report_logs(directory: Path) -> None:
    """Shows the newest log of each program, and then the newest of the others."""
    logs = sorted(directory.glob("*.log"), key=modified, reverse=True)
    newest = {log.name.split(".")[0]: log for log in reversed(logs)}.values()
    chosen = sorted(logs, key=lambda log: log not in newest)[:LOGS_MAX]
    if logs:
        print(f"  {len(chosen)} of {len(logs)} logs in {directory}")
    for log in chosen:
        print(f"  {log.name}:")
        show(excerpt(read_end(log), LOG_LINES_MAX), indent="    | ")


def excerpt(lines: list[str], lines_max: int) -> list[str]:
    """Returns the last lines. If the cause is before them, half of the lines start there instead."""
    start = first_cause(lines)
    if start is None or start >= len(lines) - lines_max:
        return lines[-lines_max:]
    half = lines_max // 2
    return [*lines[start : start + half], "[…]", *lines[-half:]]


def first_cause(lines: list[str]) -> int | None:
    return next((index for index, line in enumerate(lines) if CAUSE.search(line)), None)


def remove_others(logs: Path, directories: list[Path], needed: list[Path]) -> None:
    for path in directories:
        if path not in needed:
            shutil.rmtree(path, ignore_errors=True)
    if not (logs / "output.txt").exists():
        (logs / "junit.xml").unlink(missing_ok=True)
    for path in [*logs.glob("*"), logs]:
        if path.is_dir() and not any(path.iterdir()):
            path.rmdir()


def read_end(path: Path) -> list[str]:
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - LOG_BYTES_MAX))
        return split(file.read().decode(errors="replace"))


def modified(path: Path) -> float:
    return path.stat().st_mtime


def split(text: str) -> list[str]:
    return [line for line in COLOUR.sub("", text).splitlines() if line.strip() and not NOISE.search(line)]


def show(lines: list[str], indent: str = "  ") -> None:
    for line in lines:
        print(indent + (line if len(line) <= COLUMNS_MAX else line[:COLUMNS_MAX] + "…"))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]), Path(sys.argv[4]))
