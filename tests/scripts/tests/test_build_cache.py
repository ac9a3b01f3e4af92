"""A run in the cache has the verdict of a run in a new clone."""

import subprocess
import sys

from checkout import SCRIPTS, CheckoutTest

CACHED = [sys.executable, SCRIPTS / "build_cache.py"]


class BuildCacheTest(CheckoutTest):
    def setUp(self):
        super().setUp()
        self.write("Cargo.toml", '[package]\nname = "game"\nedition = "2024"\n[workspace]\n')

    def cargo(self, status=0):
        return self.call(*CACHED, "cargo", "run", status=status)

    def shell(self, script):
        return self.call(*CACHED, "sh", "-ec", script)

    def test_changed_reverted_and_deleted_sources_take_effect(self):
        self.write("src/main.rs", 'mod word; fn main() { println!("<{}>", word::WORD) }')
        for word in ["one", "two", "one"]:
            source = self.write("src/word.rs", f'pub const WORD: &str = "{word}";')
            self.assertIn(f"<{word}>", self.cargo())

        source.unlink()
        self.assertIn("file not found for module `word`", self.cargo(status=101))

    def test_new_clone_compiles_nothing(self):
        self.write("src/main.rs", "fn main() {}")
        self.assertIn("Compiling", self.cargo())

        self.commit()
        self.call("git", "clone", ".", "../other")
        self.checkout = self.scratch / "other"
        self.assertNotIn("Compiling", self.cargo())

    def test_code_that_is_no_longer_generated_is_removed(self):
        script = 'fn main() { std::fs::write(std::env::var("OUT_DIR").unwrap() + "/a.rs", "").unwrap() }'
        self.write("build.rs", script)
        self.write("src/main.rs", 'include!(concat!(env!("OUT_DIR"), "/a.rs")); fn main() {}')
        self.cargo()

        self.write("build.rs", script.replace("a.rs", "b.rs"))
        self.assertIn("a.rs", self.cargo(status=101))

    def test_outputs_of_other_sources_are_removed(self):
        self.shell("mkdir -p target/debug/build target/site; touch target/debug/game stray .git/index.lock")
        self.write("new", "")
        self.shell("git add .; ls target/debug/build")
        self.shell("for it in target/site target/debug/game stray; do [ ! -e $it ]; done")

    def test_new_target_of_a_link_takes_effect(self):
        link = self.checkout / "src/main.rs"
        for word in ["one", "two"]:
            self.write(f"src/{word}.rs", f'fn main() {{ println!("<{word}>") }}')
        for word in ["one", "two"]:
            link.unlink(missing_ok=True)
            link.symlink_to(f"{word}.rs")
            self.assertIn(f"<{word}>", self.cargo())

    def test_unusable_cache_runs_the_command_in_the_checkout(self):
        (self.scratch / "linkstead-tests").touch()
        self.shell("touch ran")
        self.assertTrue((self.checkout / "ran").exists())

    def test_git_lists_the_uncommitted_files(self):
        self.assertIn("Cargo.toml", self.shell("git ls-files"))

    def test_build_from_the_future_is_removed(self):
        self.write("src/main.rs", "fn main() {}")
        self.cargo()
        self.shell("touch -t 209901010000 target/debug/build/*/*/out")
        self.shell("[ ! -e target/debug ]")

    def test_limit_removes_the_build_of_ci_last(self):
        self.env["LINKSTEAD_TEST_CACHE_GB"] = "0.003"
        self.shell(
            "for d in target/debug target/sim; do mkdir -p $d; head -c 2097152 /dev/urandom > $d/a; done"
        )
        self.assertEqual([path.name for path in self.scratch.glob("*/tree/target/*")], ["debug"])

    def test_killed_run_ends_its_processes_and_frees_the_cache(self):
        # The child prints the line, because a signal between its fork and its exec would be lost.
        child = 'import os, time; os.setsid(); print("started", flush=True); time.sleep(200)'
        script = f"trap 'kill $!' TERM; python3 -c '{child}' & wait"
        command = [*CACHED, "sh", "-c", script]
        run = subprocess.Popen(command, cwd=self.checkout, env=self.env, stdout=subprocess.PIPE)
        self.assertTrue(b"started\n" in run.stdout)

        run.kill()
        # The pipe stays open while any process of the run lives.
        run.communicate(timeout=60)
        self.assertNotIn("waiting", self.shell("true"))
