#!/usr/bin/env python3
"""Prints a manifest for the old-API game that takes every Linkstead package from a repository's git URL."""

import json
import subprocess
import sys
from pathlib import Path

HEADER = '[package]\nname = "game"\nversion = "0.1.0"\nedition = "2024"\n\n[dependencies]'


def main(repository: Path) -> None:
    command = ["cargo", "metadata", "--no-deps", "--format-version", "1"]
    metadata = json.loads(subprocess.run(command, cwd=repository, check=True, stdout=subprocess.PIPE).stdout)
    game = next(package for package in metadata["packages"] if package["name"] == "old-api-game")
    print(HEADER)
    for dependency in game["dependencies"]:
        source = (
            f'git = "{repository.as_uri()}"' if "path" in dependency else f'version = "{dependency["req"]}"'
        )
        print(f"{dependency['name']} = {{ {source}, features = {json.dumps(dependency['features'])} }}")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
