#!/usr/bin/env python3
"""Checks that `simulate` finds each bug of the test game `farm` in 20 seeds, and passes without them."""

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

SEEDS = range(20)
SEED_SECONDS_MAX = 600
REPLAYS = "every match replays"
# A text that the failure of each bug must have in its check or its cause.
BUGS = {
    "split_grant": "each reward is paid once",
    "count_in_memory": "each visit is counted",
    "resend_runs_twice": "each order is filled once",
    "reply_before_durable": "a confirmed one is lost",
    "effect_in_a_task": "each gift arrives once",
    "effect_in_each_attempt": "each gift arrives once",
    "wall_clock": REPLAYS,
    "hash_order": REPLAYS,
    "snapshot_omits_a_field": "after a restore",
    "event_hook_refuses": "Field.on_event has refused",
    "exit_hook_refuses": "the hook Field.on_leave failed",
    "no_refund": "each paid seed has become a crop",
}


def failure_of(program: str, bug: str, seed: int) -> Mapping[str, Any] | None:
    """Runs one seed with the default flags. The first word of the command selects the game."""
    command = ["game_farm", "simulate", "--json", f"--seed={seed}"]
    environment = os.environ | {"FARM_BUG": bug}
    done = subprocess.run(
        command,
        executable=program,
        env=environment,
        capture_output=True,
        timeout=SEED_SECONDS_MAX,
        check=False,
    )
    if not done.stdout.strip():
        return {"check": "the process has a result", "cause": done.stderr.decode(errors="replace")}

    failure: Mapping[str, Any] | None = json.loads(done.stdout)["failure"]
    return failure


def check(program: str, bug: str) -> bool:
    """The empty name stands for the game without a bug."""
    for seed in SEEDS:
        if failure := failure_of(program, bug, seed):
            text = f"{failure['check']}: {failure['cause']}"
            is_expected = bug in BUGS and BUGS[bug] in text
            verdict = f"found by seed {seed}" if is_expected else f"FAILED in seed {seed} with {text}"
            print(f"{bug or 'no bug':24} {verdict}", flush=True)
            return is_expected

    print(f"{bug or 'no bug':24} {'MISSED by' if bug else 'passed'} {len(SEEDS)} seeds", flush=True)
    return not bug


def main(program: str) -> int:
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        results = list(pool.map(lambda bug: check(program, bug), ["", *BUGS]))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
