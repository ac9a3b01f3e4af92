#!/usr/bin/env python3
"""Copies the manual and every file that it links to into a directory for mdBook: `collect.py DIRECTORY`.

The pages keep their paths in the repository, so their links work in both places. The table of contents
comes from docs/README.md. DIRECTORY/src is the book. DIRECTORY/extra has the files that go into the built
site unchanged: the redirects, llms.txt, and the Markdown of each page.
"""

import html
import os
import re
import sys
from pathlib import Path

import game_file
import script_api
import tabs

ROOT = Path(__file__).resolve().parents[2]
CONTENTS = ROOT / "docs/README.md"
FIRST_PAGE = ROOT / "docs/choose.md"
# Code is matched too, so that a link is not found inside it.
LINK = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|\[([^\]]*)\]\(([^):#\s]+)(#[^)]*)?\)", re.MULTILINE | re.DOTALL)
GENERATED = re.compile(r"^<!-- generated: (\S+) -->$", re.MULTILINE)
GENERATORS = {
    "game-file": game_file.render,
    "rust-api": lambda _: (ROOT / "docs/site/rust-api.txt").read_text(encoding="utf-8"),
    "script-api": script_api.render_module,
    "script-api-kit": script_api.render_kit,
}
REDIRECT = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Linkstead</title>
<meta http-equiv="refresh" content="0; url={page}">
<p><a href="{page}">{title}</a></p>
</html>
"""
LLMS_HEAD = """# Linkstead

> A game server framework. A game is configuration files, TypeScript or Rust. It has accounts, transactional
> player data, matches, social features and an economy, with clients in JavaScript, C#, Lua, C++ and Rust.

Each link leads to Markdown. Read docs/choose.md first. Use only the functions and keys that these pages name.
A block between `<!-- tabs: … -->` and `<!-- /tabs -->` shows the same step in several languages."""


class Book:
    """The files collected so far."""

    def __init__(self, directory: Path) -> None:
        self.source = directory / "src"
        self.extra = directory / "extra"
        self.pages: list[Path] = []
        self.titles: dict[Path, str] = {}

    def add(self, source: Path) -> str:
        """Copies a file, or queues it if it is a page. Returns the suffix that links to it need."""
        if source.suffix == ".md":
            if source not in self.pages:
                self.pages.append(source)
            return ""

        # A browser would download source code instead of showing it.
        suffix = "" if source.suffix in (".png", ".webp", ".svg", ".json", ".txt") else ".txt"
        write(self.source / f"{source.relative_to(ROOT)}{suffix}", source.read_bytes())
        return suffix

    def copy_page(self, page: Path) -> None:
        """Copies a page, and adds the files that it links to."""
        name = page.relative_to(ROOT)
        text = LINK.sub(lambda link: self.follow(page, link), page.read_text(encoding="utf-8"))
        text = GENERATED.sub(lambda marker: GENERATORS[marker[1]](ROOT), text)
        write(self.extra / name, text.encode())
        self.titles[page] = title(text)
        write(self.source / name, tabs.render(text, str(name)).encode())

    def follow(self, page: Path, link: re.Match[str]) -> str:
        if not link[2]:
            # The words after a block's language are for the tests.
            return re.sub(r"\A( *```\w+) .*", r"\1", link[0])
        if not resolve(page, link[2]).exists():
            raise SystemExit(f"{page.relative_to(ROOT)}: the link to {link[2]} leads nowhere")
        if resolve(page, link[2]).is_dir():
            return link[1]
        return f"[{link[1]}]({link[2]}{self.add(resolve(page, link[2]))}{link[3] or ''})"

    def redirect(self, name: str, page: Path) -> None:
        """Writes an entry point at the top of the site, which leads to `page`."""
        address = page.relative_to(ROOT).with_suffix(".html").as_posix()
        body = REDIRECT.format(page=address, title=html.escape(self.titles[page]))
        write(self.extra / name, body.encode())

    def summary(self) -> str:
        """Returns the sidebar. The links in a row's second cell go below its first cell."""
        unlisted = dict(self.titles)

        def entries(pages: list[Path], indent: str) -> list[str]:
            listed = [page for page in dict.fromkeys(pages) if page in unlisted]
            return [f"{indent}[{unlisted.pop(page)}]({page.relative_to(ROOT).as_posix()})" for page in listed]

        lines = ["# Summary", *entries([ROOT / "README.md", CONTENTS], "")]
        for heading, rows in parts():
            lines.append(f"\n# {heading}")
            for first, second in rows:
                lines += entries(pages_in(first), "- ") if pages_in(first) else [f"- [{first}]()"]
                lines += entries(pages_in(second), "  - ")
        lines += ["- [Other pages]()", *entries(sorted(unlisted), "  - ")]
        return "\n".join(lines) + "\n"

    def llms(self) -> str:
        lines = [LLMS_HEAD]
        for heading, rows in parts():
            if not heading.isascii():
                continue
            # By the convention of llms.txt, a reader with little room skips this section.
            lines.append(f"\n## {'Optional' if heading == 'Internals' else heading}\n")
            for first, second in rows:
                for page in pages_in(first + second):
                    covers = (
                        f": {LINK.sub(lambda it: it[1] or it[0], second)}" if page in pages_in(first) else ""
                    )
                    if page in self.titles:
                        lines.append(f"- [{self.titles[page]}]({page.relative_to(ROOT).as_posix()}){covers}")
        return "\n".join(lines) + "\n"


def parts() -> list[tuple[str, list[tuple[str, str]]]]:
    """Returns each heading of the contents, with the two cells of each row that has a link."""
    found = []
    for part in CONTENTS.read_text(encoding="utf-8").split("\n## ")[1:]:
        rows = re.findall(r"^\| (.*?) \| (.*) \|$", part, re.MULTILINE)
        found.append((part.partition("\n")[0], [row for row in rows if pages_in("".join(row))]))
    return found


def pages_in(cell: str) -> list[Path]:
    return [resolve(CONTENTS, link[2]) for link in LINK.finditer(cell) if link[2]]


def title(text: str) -> str:
    return text.partition("\n")[0].lstrip("# ")


def resolve(page: Path, link: str) -> Path:
    return Path(os.path.normpath(page.parent / link))


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def main(directory: Path) -> None:
    book = Book(directory)
    for page in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]:
        book.add(page)
    # The list grows while its pages are copied.
    for page in book.pages:
        book.copy_page(page)

    book.redirect("index.html", FIRST_PAGE)
    book.redirect("api.html", ROOT / "docs/reference/rust-api.md")
    write(book.source / "SUMMARY.md", book.summary().encode())
    write(book.extra / "llms.txt", book.llms().encode())


if __name__ == "__main__":
    main(Path(sys.argv[1]))
