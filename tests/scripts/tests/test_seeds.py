"""The choice of seeds, with a script in place of every simulator."""

import json
import runpy

from checkout import SCRIPTS, CheckoutTest

SEEDS = runpy.run_path(str(SCRIPTS / "seeds.py"))
SIMULATOR = """#!/bin/sh
case "$*" in
    --settings) echo calm stormy ;;
    --list) echo 'sim::seeded_crashes: test' ;;
    "--records=stormy 7") echo 'a record is lost' && exit 1 ;;
    *) echo "$LINKSTEAD_TEST_SEED $*" >> ran ;;
esac
"""


class SeedsTest(CheckoutTest):
    def search(self, *arguments, status=0):
        program = self.write("simulator", SIMULATOR)
        program.chmod(0o755)
        messages = [
            {
                "executable": str(program),
                "target": {"name": it, "src_path": it},
                "profile": {"test": "/" in it},
            }
            for it in ["sim", *SEEDS["GAMES"], *SEEDS["SUITES"].values()]
        ]
        build = self.write("build.json", "\n".join(map(json.dumps, messages)))
        return self.call(SCRIPTS / "seeds.py", "--build", build, *arguments, status=status)

    def test_every_simulator_runs_the_seed_of_the_commit(self):
        self.search("0")
        seed = int(self.call("git", "rev-parse", "HEAD")[:8], 16)
        runs = [run for run in (self.checkout / "ran").read_text().splitlines() if str(seed) in run]
        games = 3 * len(SEEDS["GAMES"]) + len(SEEDS["COMMIT_MODES"])
        self.assertEqual(len(runs), 3 + len(SEEDS["SUITES"]) + games)

    def test_failure_prints_the_line_that_pins_it(self):
        output = self.search("--seeds", "5..9", "records", status=1)
        pinned = self.write("seeds.txt", output.split("tests/seeds.txt: ")[1].splitlines()[0])
        self.assertIn("a record is lost", self.search("--pinned", pinned, status=1))

    def test_pin_of_an_unknown_simulator_fails(self):
        pinned = self.write("seeds.txt", "# A comment.\nrecords:renamed 1")
        self.assertIn("seeds.txt:2", self.search("--pinned", pinned, status=1))
