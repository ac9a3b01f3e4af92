#!/usr/bin/env python3
"""Runs the end-to-end benchmarks, and rewrites their figures in docs/benchmarks.md and the READMEs.

A section's output replaces the text between `<!-- report: NAME -->` and `<!-- end -->`.
"""

import argparse
import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any

import headlines

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs/benchmarks.md"

Row = dict[str, Any]


class Run:
    """The rows that one benchmark has printed."""

    def __init__(self, rows: list[Row]) -> None:
        self.rows = rows

    def workloads(self) -> list[str]:
        return list(dict.fromkeys(row["workload"] for row in self.rows))

    def find(self, workload: str, **fields: str) -> Row:
        wanted = {"workload": workload, **fields}
        for row in self.rows:
            if wanted.items() <= row.items():
                return row
        sys.exit(f"failed to write the report: the benchmark printed no row with {wanted}")

    def ours(self, workload: str) -> Row:
        return self.find(workload, subject="linkstead")


def table(heads: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    lines = ["| " + " | ".join(map(str, row)) + " |" for row in [heads, *rows]]
    return "\n".join([lines[0], "|---|" + "--:|" * (len(heads) - 1), *lines[1:]])


def chart(title: str, labels: Sequence[str], values: Sequence[float]) -> str:
    """Returns a bar chart in Mermaid."""
    theme = {"xyChart": {"plotColorPalette": "#3572b0"}}
    style = {"xyChart": {"height": 100 + 36 * len(labels)}, "themeVariables": theme}
    lines = [
        "%%{init: " + json.dumps(style) + "}%%",
        "xychart-beta horizontal",
        f'    title "{title}"',
        f"    x-axis {json.dumps(labels)}",
        f"    y-axis 0 --> {max(values) * 1.1:.1f}",
        f"    bar {[round(value, 2) for value in values]}",
    ]
    return "\n".join(["```mermaid", *lines, "```"])


def rate(row: Row) -> str:
    return f"{round(row['ops_per_s'], -2):,.0f}"


def p99(row: Row) -> str:
    return f"{row['p99_us'] / 1e3:.0f} ms"


def marked(value: float, is_met: bool) -> str:
    return f"{value:.2f}" if is_met else f"**{value:.2f}**"


def result(target: Row) -> str:
    return marked(target["measured"], target["met"])


def forward(run: Run) -> list[str]:
    targets = {"64x1": 1.2, "64x16": 1.3}
    rows = []
    for name in run.workloads():
        ratio, target = run.find(name, baseline="haproxy"), targets.get(name)
        throughput = marked(ratio["ratio_ops"], ratio["ratio_ops"] >= (target or 0))
        rows.append(
            [f"`{name}`", rate(run.ours(name)), throughput, target or "–", f"{ratio['ratio_p50']:.2f}"]
        )
    return [table(["workload", "per second", "ratio to haproxy", "target", "ratio of p50 latency"], rows)]


def transfer(run: Run) -> list[str]:
    rows, ratios = [], []
    for name in run.workloads():
        ours, target = run.ours(name), run.find(name, figure="ratio_ops")
        baseline = run.find(name, subject=run.find(name, kind="ratio")["baseline"])
        costs = [f"{ours['provider_cpu_us']:.1f} µs", ours["errors"], rate(baseline)]
        rows.append([f"`{name}`", rate(ours), p99(ours), *costs, result(target), f"{target['target']:g}"])
        ratios.append(target["measured"] / target["target"])
    heads = ["workload", "per second", "p99", "provider CPU", "failed", "baseline", "ratio", "target"]
    return [table(heads, rows), chart("Throughput as a share of the target", run.workloads(), ratios)]


def memory(run: Run) -> list[str]:
    rows = []
    for name in run.workloads():
        peaks = [run.find(name, subject="few-accounts")["peak_mib"], run.ours(name)["peak_mib"]]
        results = [result(run.find(name, figure=figure)) for figure in ("cache_ratio", "late_growth")]
        rows.append([name, *(f"{peak:.0f} MiB" for peak in peaks), *results])
    heads = ["storage", "baseline", "peak", "`cache_ratio` (target: 1.5)", "`late_growth` (target: 1.05)"]
    return [table(heads, rows)]


def room(run: Run) -> list[str]:
    rows, labels, costs = [], [], []
    for name in run.workloads():
        cells = []
        for subject in ("linkstead", "colyseus"):
            row = run.find(name, subject=subject)
            labels.append(f"{name} {subject}")
            costs.append(row["cpu_ns_per_delivery"] / 1e3)
            cells += [rate(row), f"{costs[-1]:.2f} µs"]
        rows.append([f"`{name}`", *cells, result(run.find(name, figure="cpu_ratio"))])
    heads = [
        "workload",
        "deliveries per second",
        "CPU each",
        "Colyseus",
        "CPU each",
        "CPU ratio (target: 0.25)",
    ]
    return [table(heads, rows), chart("Server CPU per delivery in microseconds", labels, costs)]


def capacity(run: Run) -> list[str]:
    roles = ["linkd", "provider", "services", "database"]
    rows, totals = [], []
    for name in run.workloads():
        ours = run.ours(name)
        costs = [ours[f"{role}_cpu_us"] for role in roles]
        idle = sum(ours[f"{role}_idle_percent"] for role in roles)
        sizes = [f"{ours[f'{role}_mib']} MiB" for role in roles[:2]]
        cells = [f"{cost} µs" for cost in [*costs, sum(costs)]]
        for at, figure in ((1, "provider_cpu_us"), (-1, "cpu_us")):
            if not run.find(name, figure=figure)["met"]:
                cells[at] = f"**{cells[at]}**"
        p50 = f"{ours['p50_us'] / 1e3:.1f} ms"
        rows.append([f"`{name}`", *cells, f"{idle:.0f} %", *sizes, p50, p99(ours)])
        totals.append(sum(costs))
    heads = ["workload", "linkds", "providers", "services", "database", "all", "idle CPU"]
    heads += ["linkds' memory", "providers' memory", "p50", "p99"]
    return [
        table(heads, rows),
        chart("CPU of all servers per request in microseconds", run.workloads(), totals),
    ]


def scale(run: Run) -> list[str]:
    rows = []
    for name in filter(str.isdigit, run.workloads()):
        ours = run.ours(name)
        sizes = [f"{ours[f'{role}_bytes']:,.0f} bytes" for role in ("linkd", "provider")]
        costs = [f"{ours[f'{step}_cpu_us']:.0f} µs" for step in ("login", "close")]
        idle = f"{ours['idle_percent']:.1f} %"
        rows.append([f"{int(name):,}", *sizes, *costs, idle, f"{ours['p99_us'] / 1e3:.1f} ms"])
    heads = ["sessions", "linkd's memory each", "provider's", "CPU per login", "per close", "idle CPU", "p99"]
    return [table(heads, rows)]


def targets(run: Run) -> list[str]:
    """Lists each target beside the figures of its workload."""
    rows = []
    for target in (row for row in run.rows if row.get("kind") == "target"):
        ours = run.ours(target["workload"])
        names = [f"`{target[field]}`" for field in ("workload", "figure")]
        times = [f"{ours[field] / 1e3:.1f} ms" for field in ("p50_us", "p99_us")]
        figures = [f"{ours['ops_per_s']:,.0f}", *times]
        rows.append([names[0], *figures, names[1], result(target), f"{target['target']:g}"])
    return [table(["workload", "per second", "p50", "p99", "figure", "result", "target"], rows)]


SECTIONS: dict[str, tuple[str, Callable[[Run], list[str]]]] = {
    "forward": ("forward --baseline haproxy", forward),
    "scale": ("scale", scale),
    "transfer": ("transfer --seconds 6", transfer),
    "memory": ("memory", memory),
    "room": ("fanout --baseline colyseus --seconds 3", room),
    "capacity": ("capacity", capacity),
    "query": ("query --seconds 4", targets),
    "kit": ("kit", targets),
    "zones": ("match --workload crossing --workload entries --workload sleeping --workload walking", targets),
}


def measure(program: list[str], arguments: str) -> Run:
    command = [*program, *arguments.split(), "--json"]
    try:
        output = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"failed to run `bench {arguments}`: {error}")
    print(output, end="", flush=True)
    return Run([json.loads(line) for line in output.splitlines()])


def replace_section(path: Path, name: str, text: str) -> None:
    page = path.read_text(encoding="utf-8")
    found = re.search(f"<!-- report: {name} -->\n(.*?)<!-- end -->", page, re.DOTALL)
    if not found:
        sys.exit(f"failed to write the report: {path} has no section `{name}`")
    path.write_text(f"{page[: found.start(1)]}\n{text}\n\n{page[found.end(1) :]}", encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", choices=SECTIONS, help="a section; may be repeated")
    parser.add_argument("--program", help="a built linkstead-bench; by default cargo builds it")
    parser.add_argument("--readmes", action="store_true", help="only copy the page's figures to the READMEs")
    arguments = parser.parse_args()
    cargo = ["cargo", "run", "-q", "--release", f"--manifest-path={ROOT / 'Cargo.toml'}", "--", "bench"]
    for name in [] if arguments.readmes else arguments.only or SECTIONS:
        command, render = SECTIONS[name]
        run = measure([arguments.program] if arguments.program else cargo, command)
        replace_section(PAGE, name, "\n\n".join(render(run)))
    for readme, text in headlines.render(PAGE.read_text(encoding="utf-8")).items():
        replace_section(ROOT / readme, "headlines", text)


if __name__ == "__main__":
    main()
