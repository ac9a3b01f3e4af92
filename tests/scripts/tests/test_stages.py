"""Which stages of a lane run, and its report."""

import re

from checkout import SCRIPTS, CheckoutTest

LANE = """
set -euo pipefail
target=$PWD/target lane=long
source "$0"
step() { echo "ran $1" && eval "${!1:-}"; }
long_lane() { stage build step build; stage one step one; stage two step two; }
resume && run_lane "$@"
report
"""


class StagesTest(CheckoutTest):
    def output(self, *stages, status=0, **commands):
        variables = [f"{name}={command}" for name, command in commands.items()]
        return self.call("env", *variables, "bash", "-c", LANE, SCRIPTS / "stages.sh", *stages, status=status)

    def ran(self, *stages, **options):
        return " ".join(sorted(set(re.findall(r"ran (\w+)", self.output(*stages, **options)))))

    def test_lane_continues_with_the_stages_that_have_not_passed(self):
        self.assertEqual(self.ran(two="false", status=1), "build one two")
        self.assertEqual(self.ran(), "build two")
        self.assertEqual(self.ran("one", one="false", status=1), "build one")
        self.assertEqual(self.ran(), "build one")

    def test_other_sources_run_every_stage(self):
        self.ran()
        for change in [lambda: self.write("a", "new"), self.commit, lambda: self.write("a", "edited")]:
            change()
            self.assertEqual(self.ran(), "build one two")

    def test_stage_that_ran_alone_runs_again(self):
        self.ran("two")
        self.assertEqual(self.ran(), "build one two")

    def test_stage_that_saw_an_edit_runs_again(self):
        self.ran(one="touch edit", two="rm edit")
        self.assertIn("one", self.ran())

    def test_failed_build_ends_the_lane(self):
        self.assertEqual(self.ran(build="false", status=1), "build")

    def test_cpu_time_belongs_to_its_stage(self):
        output = self.output(one="python3 -c 'import time\nwhile time.process_time() < 0.6: pass'")
        self.assertRegex(output, r"one +\d+ s +[1-9] s  ok\ntwo +\d+ s +0 s  ok")
