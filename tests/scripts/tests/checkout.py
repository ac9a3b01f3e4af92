"""A small git repository in which the tests run the scripts."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[1]


class CheckoutTest(unittest.TestCase):
    def setUp(self):
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" with space")))
        self.checkout = self.scratch / "checkout"
        self.env = {
            k: v for k, v in os.environ.items() if not k.startswith(("GIT_", "LINKSTEAD_", "UPDATE_"))
        }
        self.env |= {"LINKSTEAD_TEST_CACHE": str(self.scratch), "GIT_CONFIG_GLOBAL": os.devnull}
        self.write(".gitignore", "/target\n")
        self.call("git", "init")
        self.commit()

    def write(self, name, text):
        """The file gets an old time, as from an archive, which must not hide the change."""
        path = self.checkout / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        os.utime(path, (1, 1))
        return path

    def commit(self):
        self.call("git", "add", ".")
        self.call(
            "git",
            "-c",
            "user.name=test",
            "-c",
            "user.email=test@example.com",
            "commit",
            "--allow-empty",
            "-m.",
        )

    def call(self, *command, status=0):
        done = subprocess.run(
            command, cwd=self.checkout, env=self.env, capture_output=True, text=True, timeout=120, check=False
        )
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr
