#!/usr/bin/env python3
"""Fails if the code that a game compiles in its own crate has grown by a fifth.

It counts lines of LLVM IR before optimisation, as `cargo llvm-lines` does, in small games that it compiles
against the libraries of the test build. With `--functions` it also lists the largest functions.
"""

import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from build_game import built_libraries, externs, search_paths

# Lines of unoptimised LLVM IR.
RECORDED = {"game": 40_141, "handler": 1_267, "test": 23_753}
GROWTH_MAX = 1.2
EXTRA_HANDLERS = 10

GAME = """
use linkstead::prelude::*;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "score", id = 1, key = String)]
pub struct Score { #[prost(uint64, tag = "1")] pub points: u64 }

pub struct Arcade(Table<String, Score>);

#[module(id = 1)]
impl Arcade { HANDLERS }

fn provider() -> Builder {
    linkstead::provider("arcade").module(|setup| Ok(Arcade(setup.table()?)))
}
"""

HANDLER = """
#[handler]
async fn win_NUMBER(&self, tx: &mut Tx, won: Score) -> Result<Score> {
    let account = tx.account().to_string();
    let score = self.0.get_or_default(tx, &account)?;
    score.points += won.points;
    Ok(score.clone())
}
"""

# Boxed futures stand in for `#[tokio::main]`, whose code is not Linkstead's.
MAIN = """
pub fn main() -> std::pin::Pin<Box<dyn Future<Output = Result<()>>>> {
    Box::pin(linkstead::run(provider))
}
"""

TEST = """
pub fn test() -> std::pin::Pin<Box<dyn Future<Output = linkstead::testing::Result>>> {
    Box::pin(async {
        let mut cluster = linkstead::testing::Cluster::builder(provider).providers(2).start().await?;
        let player = cluster.player("ann").await?;
        player.request(Arcade::WIN_0, Score { points: 7 }).await?;
        linkstead::client::Client::connect(cluster.options("bob")).await?;
        cluster.restart_provider(0).await?;
        cluster.stop().await
    })
}
"""


def game(handlers: int) -> str:
    methods = "".join(HANDLER.replace("NUMBER", str(number)) for number in range(handlers))
    return GAME.replace("HANDLERS", methods) + MAIN


def lines_by_function(source: str, flags: list[str]) -> Counter[str]:
    # At this level a crate shares no generic code with its dependencies, as in a release build.
    command = ["rustc", "--edition=2024", "--crate-type=lib", "--crate-name=game", "-Copt-level=3"]
    command += ["-Cno-prepopulate-passes", "-Ccodegen-units=1", *search_paths()]
    with tempfile.TemporaryDirectory() as directory:
        output = Path(directory, "game.ll")
        command += [*flags, f"--emit=llvm-ir={output}", "-"]
        subprocess.run(command, input=source, text=True, check=True)
        code = output.read_text()

    lines: Counter[str] = Counter()
    # The first comment above a definition is the function's name.
    for name, body in re.findall(r"^; (.*)\n(?:;.*\n)*define .*\n((?:(?!\}).*\n)*)", code, re.MULTILINE):
        lines[name] += sum(line.startswith("  ") for line in body.splitlines())
    return lines


def main() -> int:
    os.environ["CARGO_PKG_NAME"] = "game"
    flags = externs(built_libraries(), ["linkstead", "prost"], "linkstead")
    smallest = lines_by_function(game(1), flags)
    parts = {
        "game": (smallest, 1),
        "handler": (lines_by_function(game(1 + EXTRA_HANDLERS), flags) - smallest, EXTRA_HANDLERS),
        "test": (lines_by_function(game(1) + TEST, flags) - smallest, 1),
    }

    status = 0
    for part, (functions, copies) in parts.items():
        lines = functions.total() // copies
        is_in_range = RECORDED[part] / GROWTH_MAX < lines < RECORDED[part] * GROWTH_MAX
        print(f"{part}: {lines} lines, recorded {RECORDED[part]}")

        if not is_in_range or "--functions" in sys.argv:
            for name, count in functions.most_common(15):
                print(f"{count // copies:8} {name}")
        if not is_in_range:
            print("move the new code behind a non-generic function, or record the new size")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
