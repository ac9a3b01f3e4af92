"""Writes the reference of the script API from the typings that the server gives a TypeScript project.

It is no TypeScript parser, and relies on each declaration and member starting its own line.
"""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

TYPINGS = "crates/cli/template-typescript/generated/linkstead.d.ts"
HEAD = re.compile(r"(?:export |declare )*(function|const|class|interface|type|namespace|module) \"?([\w/]+)")
# The brackets in a comment, a string or an arrow do not nest.
NOT_CODE = re.compile(r"/\*.*?\*/|//[^\n]*|\"[^\"\n]*\"|=>", re.DOTALL)


@dataclass
class Item:
    """A declaration or a member, with its doc comment."""

    doc: str
    code: str
    kind: str = ""
    name: str = ""

    def body(self) -> str:
        return self.code.partition("{\n")[2].rpartition("}")[0]

    def members(self) -> list["Item"]:
        return split(self.body())


def split(text: str) -> list[Item]:
    """Returns the declarations or the members that are directly in `text`."""
    items = []
    lines: list[str] = []
    for line in text.split("\n"):
        if not lines and (not line.strip() or line.strip().startswith("//")):
            continue
        lines.append(line)
        whole = textwrap.dedent("\n".join(lines))
        code = NOT_CODE.sub("", whole).strip()
        depth = sum(map(code.count, "({[")) - sum(map(code.count, ")}]"))
        is_block = code.endswith("}") and not re.match(r"(export )?type ", code)
        if depth == 0 and "/*" not in code and (code.endswith(";") or is_block):
            items.append(parse(whole))
            lines = []

    if lines:
        raise SystemExit(f"{TYPINGS}: failed to find the end of `{lines[0].strip()}`")
    return items


def parse(text: str) -> Item:
    comment = re.match(r"/\*\*(.*?)\*/\s*", text, re.DOTALL)
    doc = re.sub(r"^ *\* ?", "", comment[1], flags=re.MULTILINE).strip() if comment else ""
    code = text[comment.end() :] if comment else text
    head = HEAD.match(code)
    return Item(doc.replace("@deprecated", "**Not available.**"), code, *(head.groups() if head else ()))


@dataclass
class Typings:
    """The declarations, by the section that shows them."""

    module: list[Item]
    kit: list[Item]
    kit_types: list[Item]
    globals: list[Item]

    @classmethod
    def read(cls, root: Path) -> "Typings":
        typings = cls([], [], [], [])
        for block in split((root / TYPINGS).read_text(encoding="utf-8")):
            if block.kind != "module":
                typings.globals.append(block)
            elif any(item.name == "Kit" for item in block.members()):
                typings.add_kit(block.members())
            else:
                typings.module += block.members()
        return typings

    def add_kit(self, items: list[Item]) -> None:
        for item in items:
            if item.kind == "namespace":
                self.kit_types += [
                    Item(it.doc, it.code, it.kind, f"{item.name}.{it.name}") for it in item.members()
                ]
            elif item.name == "Kit":
                self.kit += item.members()
            else:
                self.kit_types.append(item)

    def links(self, item: Item) -> str:
        """Returns a line with links to the types that `item` names."""
        pages = {"Kit": "script-api-kit.md"}
        for page, items in (("script-api.md", self.module), ("script-api-kit.md", self.kit_types)):
            types = [it for it in items if it.kind in ("interface", "type", "class")]
            pages |= {it.name: f"{page}#{it.kind}-{it.name.replace('.', '').lower()}" for it in types}

        names = re.findall(r"(?:Kit\.)?[A-Z]\w+", NOT_CODE.sub("", item.code))
        if item.name.startswith("Kit."):
            names = [f"Kit.{name}" if f"Kit.{name}" in pages else name for name in names]
        used = [
            f"[`{name}`]({pages[name]})"
            for name in dict.fromkeys(names)
            if name in pages and name != item.name
        ]
        return f"Types: {', '.join(used)}." if used else ""

    def section(self, title: str, items: list[Item]) -> list[str]:
        """The overloads of a function, and the parts of an interface, share a heading."""
        blocks = [f"## {title}"]
        heading = ""
        for item in sorted(items, key=lambda it: (it.name.lower(), it.kind)):
            if heading != f"### {item.kind} `{item.name}`":
                heading = f"### {item.kind} `{item.name}`"
                blocks.append(heading)
            code = re.sub(r"^(export|declare) ", "", item.code)
            blocks += [item.doc, f"```typescript\n{wrap_comments(code)}\n```", self.links(item)]
        return blocks


def wrap_comments(code: str) -> str:
    """Breaks the long comments of the members, so that a reader need not scroll sideways."""

    def wrap(comment: re.Match[str]) -> str:
        prefix = f"{comment[1]}// "
        return textwrap.fill(comment[2], 100, initial_indent=prefix, subsequent_indent=prefix)

    return re.sub(r"^( *)/\*\* (.*) \*/$", wrap, code, flags=re.MULTILINE)


def render_module(root: Path) -> str:
    typings = Typings.read(root)
    values = [item for item in typings.module if item.kind in ("function", "const")]
    blocks = typings.section("Functions and constants", values)
    blocks += typings.section("Types", [item for item in typings.module if item not in values])
    blocks += typings.section("Globals", typings.globals)
    return "\n\n".join(filter(None, blocks))


def render_kit(root: Path) -> str:
    typings = Typings.read(root)
    blocks = []
    for part in typings.kit:
        name = re.findall(r"\w+", part.code.removeprefix("readonly "))[0]
        body = textwrap.dedent(part.body()).rstrip()
        code = wrap_comments(body or part.code)
        blocks += [f"## `tx.kit.{name}`", part.doc, f"```typescript\n{code}\n```", typings.links(part)]
    return "\n\n".join(filter(None, blocks + typings.section("Types", typings.kit_types)))
