#!/usr/bin/env python3
"""Copies the manual and every file that it links to into a directory for mdBook: `collect.py DIRECTORY`.

The pages keep their paths in the repository, so their links work in both places. The table of contents
comes from docs/README.md.
"""

import os
import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CONTENTS = ROOT / "docs/README.md"
# Code is matched too, so that a link is not found inside it.
LINK = re.compile(r"^```.*?^```|`[^`\n]*`|\[([^\]]*)\]\(([^):#\s]+)(#[^)]*)?\)", re.MULTILINE | re.DOTALL)
API_PAGE = """# API reference

- [`linkstead`](api/linkstead/index.html), the framework. Start with its
  [prelude](api/linkstead/prelude/index.html).
- [`linkstead-kit`](api/linkstead_kit/index.html), with accounts, social features and the economy. Start with
  [`Kit`](api/linkstead_kit/struct.Kit.html).
- [`linkstead-client`](api/linkstead_client/index.html), the Rust client.
"""


class Book:
    """The files collected so far."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.titles: dict[Path, str] = {}

    def add(self, source: Path) -> str:
        """Copies a file and those that it links to. Returns the suffix that links to it need."""
        copy = self.directory / source.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix != ".md":
            # A browser would download source code instead of showing it.
            suffix = "" if source.suffix in (".png", ".webp", ".svg", ".json", ".txt") else ".txt"
            shutil.copyfile(source, f"{copy}{suffix}")
            return suffix
        if source not in self.titles:
            text = source.read_text(encoding="utf-8")
            self.titles[source] = text.partition("\n")[0].lstrip("# ")
            copy.write_text(LINK.sub(lambda link: self.follow(source, link), text), encoding="utf-8")
        return ""

    def follow(self, page: Path, link: re.Match[str]) -> str:
        if not link[2]:
            return re.sub(r"\A```sh ci.*", "```sh", link[0])
        if target(page, link).is_dir():
            return link[1]
        return f"[{link[1]}]({link[2]}{self.add(target(page, link))}{link[3] or ''})"

    def summary(self) -> str:
        unlisted = dict(self.titles)

        def entry(page: Path) -> str:
            language = " (中文)" if ".zh-CN" in page.name else ""
            return f"[{unlisted.pop(page)}{language}]({page.relative_to(ROOT).as_posix()})"

        lines = ["# Summary", entry(ROOT / "README.md"), entry(CONTENTS), "[API reference](api.md)"]
        for part in CONTENTS.read_text(encoding="utf-8").split("\n## ")[1:]:
            pages = [target(CONTENTS, link) for link in LINK.finditer(part) if link[2]]
            lines += ["\n# " + part.partition("\n")[0]]
            lines += [f"- {entry(page)}" for page in pages if page in unlisted]
        lines += ["\n# Other pages", *(f"- {entry(page)}" for page in sorted(unlisted))]
        return "\n".join(lines) + "\n"


def target(page: Path, link: re.Match[str]) -> Path:
    return Path(os.path.normpath(page.parent / link[2]))


def main(directory: Path) -> None:
    book = Book(directory)
    for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]:
        book.add(page)
    (directory / "api.md").write_text(API_PAGE, encoding="utf-8")
    (directory / "SUMMARY.md").write_text(book.summary(), encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
