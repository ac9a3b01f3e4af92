#!/usr/bin/env python3
"""Prints the name of the workspace package that a directory, a short name or a full name refers to."""

import json
import subprocess
import sys
from pathlib import Path


def main(wanted: str) -> int:
    command = ["cargo", "metadata", "--no-deps", "--format-version", "1"]
    packages = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["packages"]
    directories: dict[str, Path] = {p["name"]: Path(p["manifest_path"]).parent for p in packages}
    candidates = [name for name, directory in directories.items() if directory == Path(wanted).resolve()]
    # The prefixed name comes first: the tests of `tavern` are in its library, `linkstead-tavern`.
    candidates += [name for name in (f"linkstead-{wanted}", wanted) if name in directories]
    if not candidates:
        known = ", ".join(sorted({name.removeprefix("linkstead-") for name in directories}))
        print(f"no lane or package is called {wanted!r}; the packages are {known}", file=sys.stderr)
        return 1
    print(candidates[0])
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
