"""Turns the rows of repeated runs into the tables of docs/benchmarks.md. It runs no benchmark."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

Row = dict[str, Any]
Run = list[Row]

# The cluster's rows have the subject `linkstead`.
FORMS = ("serve", "linkstead")


def find(run: Run, **wanted: object) -> Row:
    for row in run:
        if wanted.items() <= row.items():
            return row
    raise LookupError(f"the benchmark printed no row with {wanted}")


def values(runs: list[Run], fields: str, **wanted: object) -> list[float]:
    """Returns a figure of each run. Fields that are joined by `+` are added."""
    return [sum(find(run, **wanted)[field] for field in fields.split("+")) for run in runs]


def number(value: float) -> str:
    """Rounds to three significant digits, and to at most two decimals."""
    return f"{float(f'{value:.3g}'):,.2f}".rstrip("0").rstrip(".")


def spread(figures: Sequence[float], unit: str = "", divisor: float = 1) -> str:
    ends = dict.fromkeys(number(end(figures) / divisor) for end in (min, max))
    return f"{'–'.join(ends)} {unit}".strip()


def millis(micros: Sequence[float]) -> str:
    return spread(micros, "ms", 1e3)


def marked(text: str, low: Sequence[float], high: Sequence[float]) -> str:
    """Returns the text in bold if `low` exceeds `high` in any run."""
    return f"**{text}**" if any(one > other for one, other in zip(low, high, strict=True)) else text


def ratio(ours: Sequence[float], theirs: Sequence[float], field: str) -> str:
    text = spread([one / other for one, other in zip(ours, theirs, strict=True)])
    return marked(text, theirs, ours) if field == "ops_per_s" else marked(text, ours, theirs)


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = ["| " + " | ".join(row) + " |" for row in [heads, *rows]]
    return "\n".join([lines[0], "|---|" + "--:|" * (len(heads) - 1), *lines[1:]])


def workloads(runs: list[Run], subject: str) -> list[str]:
    return [row["workload"] for row in runs[0] if row.get("subject") == subject]


def nakama(runs: list[Run], title: str, field: str, divisor: float = 1) -> str:
    rows = []
    for name in workloads(runs, "nakama")[1:]:
        theirs = values(runs, field, workload=name, subject="nakama")
        cells = [f"`{name}`", spread(theirs, divisor=divisor)]
        for form in FORMS:
            ours = values(runs, field, workload=name, subject=form)
            cells += [spread(ours, divisor=divisor), ratio(ours, theirs, field)]
        rows.append(cells)
    return table([title, "Nakama", "`serve`", "ratio", "cluster", "ratio"], rows)


def beside_nakama(runs: list[Run], workload: str, field: str) -> list[str]:
    """Returns a cost of each product. It has no ratios, because Nakama's may be 0."""
    theirs = values(runs, field, workload=workload, subject="nakama")
    forms = [values(runs, field, workload=workload, subject=form) for form in FORMS]
    return [spread(theirs), *(marked(spread(ours), ours, theirs) for ours in forms)]


def nakama_log(runs: list[Run]) -> str:
    writes = ("first-login", "returning-login", "wallet", "rename", "chat", "pack")
    rows = [[f"`{name}`", *beside_nakama(runs, name, "log_bytes")] for name in writes]
    return table(["bytes of PostgreSQL's log", "Nakama", "`serve`", "cluster"], rows)


def nakama_idle(runs: list[Run]) -> str:
    fields = {
        "memory of the servers, MiB": "memory_mib",
        "CPU time per second, µs": "server_us+database_us",
        "thread wake-ups per second": "wake_ups",
        "SQL statements per second": "statements",
    }
    rows = [[label, *beside_nakama(runs, "idle", field)] for label, field in fields.items()]
    return table(["2,000 idle players", "Nakama", "`serve`", "cluster"], rows)


def versus(
    runs: list[Run], peer: str, subject: str = "linkstead", cost: str = "p99_us", label: str = "p99, ms"
) -> str:
    """Compares the rate and one cost of each workload. The cost is printed in thousands."""
    rows = []
    for name in workloads(runs, peer.lower()):
        subjects = (subject, peer.lower())
        ours, theirs = (values(runs, "ops_per_s", workload=name, subject=it) for it in subjects)
        cells = [f"`{name}`", spread(ours), spread(theirs), ratio(ours, theirs, "ops_per_s")]

        ours, theirs = (values(runs, cost, workload=name, subject=it) for it in subjects)
        rows.append([*cells, marked(spread(ours, divisor=1e3), ours, theirs), spread(theirs, divisor=1e3)])
    return table(["workload", "per second", peer, "ratio", label, peer], rows)


def results(figures: dict[str, str]) -> str:
    return table(["measure", "result"], figures.items())


def connections(runs: list[Run]) -> str:
    memory = spread(values(runs, "bytes_per_connection"), "KiB", 1024)
    return results(
        {"memory per connection": memory, "logins per second": spread(values(runs, "logins_per_s"))}
    )


def capacity(runs: list[Run]) -> str:
    roles = ["linkd", "provider", "services", "database"]
    rows = []
    for name in workloads(runs, "linkstead"):
        of = partial(values, runs, workload=name, subject="linkstead")
        costs = [spread(of(f"{role}_cpu_us"), "µs") for role in roles]
        sizes = [spread(of(f"{role}_mib"), "MiB") for role in roles[:2]]
        rows.append([f"`{name}`", *costs, *sizes, millis(of("p99_us"))])
    heads = ["linkds", "providers", "services", "database", "linkds' memory", "providers' memory"]
    return table(["workload", *heads, "p99"], rows)


def views(runs: list[Run]) -> str:
    rows = []
    for name in workloads(runs, "linkstead"):
        of = partial(values, runs, workload=name, subject="linkstead")
        writes = [millis(of("p99_us", subject=subject)) for subject in ("write", "write-alone")]
        rows.append(
            [f"`{name}`", spread(of("ops_per_s")), millis(of("p50_us")), millis(of("p99_us")), *writes]
        )
    return table(
        ["workload", "updates per second", "p50", "p99", "writer's p99", "without subscribers"], rows
    )


def matches(runs: list[Run]) -> str:
    limits = values(runs, "measured", figure="matches")
    steps = [[find(run, matches=limit)] for run, limit in zip(runs, limits, strict=True)]
    figures = {
        "matches": spread(limits),
        "reply p50": millis(values(steps, "p50_us")),
        "reply p99": millis(values(steps, "p99_us")),
        "CPU time of the servers per match and second": spread(
            values(steps, "servers_cpu_ms_per_match_s"), "ms"
        ),
        "inputs or rewards lost": spread(values(steps, "lost")),
    }
    return results(figures)


def real_time(runs: list[Run]) -> str:
    theirs = values(runs, "cpu_us", subject="colyseus")
    rows = []
    ours = ("every-tick", "bounded-loss", "bounded-loss-slow", "script", "script-shots")
    for name in (*ours, "colyseus", "floor"):
        cpu = values(runs, "cpu_us", subject=name)
        counts = [spread(values(runs, it, subject=name)) for it in ("wake_ups", "commits_per_s")]
        latencies = [spread(values(runs, it, subject=name), divisor=1e3) for it in ("mean_us", "p99_us")]
        rows.append([f"`{name}`", spread(cpu), ratio(cpu, theirs, "cpu_us"), *counts, *latencies])
    return table(
        ["server", "CPU time, µs", "ratio", "wake-ups", "commits a second", "mean, ms", "p99, ms"], rows
    )


def kill(runs: list[Run]) -> str:
    subjects = {"with the exit watcher": "linkstead", "by the lease alone": "no-watcher"}
    rows = [[label, spread(values(runs, "p50_us", subject=it), "s", 1e6)] for label, it in subjects.items()]
    return table(["detection", "all records served again"], rows)


def failover(runs: list[Run]) -> str:
    fields = {"median pause": "p50_s", "longest pause": "worst_s"}
    return results({label: spread(values(runs, field), "s") for label, field in fields.items()})


def storm(runs: list[Run]) -> str:
    of = partial(values, runs, subject="during")
    figures = {
        "all sessions back": spread(of("all_back_s"), "s"),
        "pushes lost, repeated or reordered": spread(of("lost+duplicated+reordered")),
        "the others' p99 before the storm": millis(of("p99_us", subject="before")),
        "the others' p99 during it": millis(of("p99_us")),
    }
    return results(figures)


def restart(runs: list[Run]) -> str:
    rows = []
    for label, subject in (("no restarts", "no-restarts"), ("rolling restart", "rolling")):
        of = partial(values, runs, subject=subject)
        counts = [spread(of(field)) for field in ("failed_requests", "refused_connections", "logins_lost")]
        rows.append([label, *counts, millis(of("p99_us")), spread(of("longest_wait_ms"), "ms")])
    return table(
        ["period", "failed requests", "refused connections", "logins lost", "p99", "longest wait"], rows
    )


def script(runs: list[Run]) -> str:
    fields = {"transfers per second": "ops_per_s", "CPU time of the provider, µs": "provider_cpu_us"}
    rows = []
    for label, field in fields.items():
        ours, theirs = (values(runs, field, subject=it) for it in ("linkstead", "rust"))
        rows.append([label, spread(ours), spread(theirs), ratio(ours, theirs, field)])
    return table(["measure", "script", "Rust", "ratio"], rows)


def rules(runs: list[Run]) -> str:
    labels = {
        ("move", "linkstead"): "a move in the template's duel",
        ("move", "packages"): "the same with zod and lodash in the bundle",
        ("payout", "linkstead"): "a loop that edits and pays 1,000 players",
        ("payout", "rust"): "the same in Rust",
        ("calls", "text"): "a request and a reply with 32 KiB of text",
        ("calls", "bytes"): "the same with bytes",
        ("calls", "returns"): "an action that returns",
        ("calls", "throws"): "an action that throws",
    }
    rows = []
    for (workload, subject), label in labels.items():
        of = partial(values, runs, workload=workload, subject=subject)
        rows.append([label, spread(of("cpu_us"), "ms", 1e3), millis(of("p50_us"))])
    return table(["request", "CPU time", "median latency"], rows)


def reloads(runs: list[Run]) -> str:
    publication = partial(values, runs, workload="publication", subject="linkstead")
    memory = partial(values, runs, workload="memory", subject="linkstead")
    figures = {
        "requests during 100 publications": spread(publication("requests")),
        "failed requests": spread(publication("errors")),
        "p99 of all requests": millis(publication("p99_us")),
        "median time until all replies are from the new code": millis(publication("publication_p50_us")),
        "memory after 100,000 requests and 100 publications": spread(memory("early_mib"), "MiB"),
        "memory after 1,000,000 requests and 1,000 publications": spread(memory("final_mib"), "MiB"),
        "ratio of the two": spread(values(runs, "measured", figure="memory_ratio")),
    }
    return results(figures)


# A further table of the benchmark NAME is called NAME-PART.
TABLES: dict[str, Callable[[list[Run]], str]] = {
    "nakama": partial(nakama, title="CPU time, µs", field="server_us+database_us"),
    "nakama-rate": partial(nakama, title="per second", field="ops_per_s"),
    "nakama-latency": partial(nakama, title="median latency, ms", field="p50_us", divisor=1e3),
    "nakama-log": nakama_log,
    "nakama-idle": nakama_idle,
    "relay": partial(nakama, title="CPU time, µs", field="server_us+database_us"),
    "relay-latency": partial(nakama, title="median latency, ms", field="p50_us", divisor=1e3),
    "javascript": partial(nakama, title="CPU time, µs", field="server_us+database_us"),
    "javascript-rate": partial(nakama, title="per second", field="ops_per_s"),
    "script": script,
    "rules": rules,
    "reloads": reloads,
    "transfer": partial(versus, peer="pgbench"),
    "ledger": partial(versus, peer="pgbench"),
    "cold": partial(versus, peer="tokio-postgres", subject="records"),
    "forward": partial(versus, peer="HAProxy"),
    "room": partial(versus, peer="Colyseus", cost="cpu_ns_per_delivery", label="CPU time, µs"),
    "real-time": real_time,
    "acquire": partial(versus, peer="Redis"),
    "redirect": partial(versus, peer="NATS"),
    "raft": partial(versus, peer="etcd"),
    "connections": connections,
    "capacity": capacity,
    "query": views,
    "matches": matches,
    "kill": kill,
    "failover": failover,
    "storm": storm,
    "restart": restart,
}
