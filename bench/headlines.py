"""Fills the tables that quote docs/benchmarks.md. Their templates are in bench/headlines/.

In a template, `{TABLE; ROW; N}` stands for cell N, counted from 1, of the row that starts with the cell ROW.
"""

import re
import sys
from pathlib import Path

TEMPLATES = Path(__file__).with_suffix("")
FIELD = re.compile(r"\{(.+?)\}")


def cells(page: str) -> dict[str, str]:
    """Returns the cells of the page by their names in a template."""
    found: dict[str, str] = {}
    for table, text in re.findall(r"<!-- report: (\S+) -->(.*?)<!-- end -->", page, re.DOTALL):
        for line in re.findall(r"^\| (.*) \|$", re.sub("[*`]", "", text), re.MULTILINE):
            row = line.split(" | ")
            found |= {f"{table}; {row[0]}; {column}": cell for column, cell in enumerate(row, 1)}
    return found


def render(page: str) -> dict[Path, str]:
    """Returns each table by the path of its page. A line whose figure is missing is left out."""
    known = cells(page)
    tables = {}
    for template in TEMPLATES.rglob("*.in"):
        lines = []
        for line in template.read_text(encoding="utf-8").splitlines():
            if missing := [name for name in FIELD.findall(line) if name not in known]:
                print(f"{template.stem}: omitting a line; the benchmarks lack {missing[0]}", file=sys.stderr)
            else:
                lines.append(FIELD.sub(lambda field: known[field[1]], line))
        tables[template.relative_to(TEMPLATES).with_suffix("")] = "\n".join(lines)
    return tables
