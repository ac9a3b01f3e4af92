#!/usr/bin/env python3
"""Prints the licence notices of the third-party code in a program, for those who pass the program on.

usage: notices.py ARGUMENT...

The arguments select the build as for `cargo tree`, such as `-p linkstead-c --features quic --target TRIPLE`.
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

NOTICE = re.compile(r"(licen[cs]e|copying|copyright|notice|unlicense)", re.IGNORECASE)
SOURCE_SUFFIXES = {".rs", ".c", ".h", ".py", ".sh", ".js", ".toml", ".json", ".yml"}
# The files in these directories are not compiled into a program.
UNUSED = {"tests", "test", "testdata", "examples", "benches", "docs", "doc"}

HEAD = """This program contains the packages below, and Rust's standard library, copyright The Rust Project
Developers under MIT OR Apache-2.0. Where a package offers a choice of licences, all its texts are included.
A package that is listed with its copyright has no text of its own, and the standard text of its licence
applies. The source of each package is in Rust's package registry, under its name and version.
"""


def cargo(*arguments: str) -> str:
    return subprocess.run(["cargo", *arguments], check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def linked_packages(selection: list[str]) -> list[dict[str, Any]]:
    """Returns the registry's packages in the build, without those that only the compiler runs."""
    tree = cargo("tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none", *selection)
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}

    packages = json.loads(cargo("metadata", "--locked", "--all-features", "--format-version=1"))["packages"]
    return [it for it in packages if it["source"] and (it["name"], f"v{it['version']}") in linked]


def notices(package: dict[str, Any]) -> list[str]:
    """Returns the texts of a package, also of the C code that it bundles."""
    root = Path(package["manifest_path"]).parent
    texts = []
    for path in sorted(root.rglob("*")):
        parts = path.relative_to(root).parts
        is_notice = any(map(NOTICE.match, parts)) and path.suffix not in SOURCE_SUFFIXES
        if is_notice and path.is_file() and UNUSED.isdisjoint(parts):
            texts.append(path.read_text("utf-8", errors="replace").strip())
    return texts


def main(selection: list[str]) -> None:
    print(HEAD)
    users: dict[str, list[str]] = {}
    for package in linked_packages(selection):
        name = f"{package['name']} {package['version']}"
        texts = notices(package)
        if not texts and not package["license"]:
            sys.exit(f"failed to list the notices: {name} states no licence; replace that dependency")

        # Some packages leave their licence file in their repository.
        owners = ", ".join(package["authors"]) or f"the authors of {package['repository'] or name}"
        print(f"{name}: {package['license'] or 'see below'}" + ("" if texts else f"; copyright {owners}"))
        for text in dict.fromkeys(texts):
            users.setdefault(text, []).append(name)

    for text, names in users.items():
        print(f"\n{'=' * 80}\n{', '.join(names)}\n\n{text}")


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(sys.argv[1:])
