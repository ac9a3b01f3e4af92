"""Fills the tables that quote docs/benchmarks.md. Their templates are in bench/headlines/.

In a template, `{TABLE; ROW; N}` stands for cell N, counted from 1, of the row that starts with the cell ROW.
`{TABLE; ROW; N * FACTOR}` stands for its highest figure times FACTOR, with two significant digits.
"""

import re
import sys
from pathlib import Path

from tables import number

TEMPLATES = Path(__file__).with_suffix("")
FIELD = re.compile(r"\{(.+?)(?: \* ([\d.]+))?\}")


def cells(page: str) -> dict[str, str]:
    """Returns the cells of the page by their names in a template."""
    found: dict[str, str] = {}
    for table, text in re.findall(r"<!-- report: (\S+) -->(.*?)<!-- end -->", page, re.DOTALL):
        for line in re.findall(r"^\| (.*) \|$", re.sub("[*`]", "", text), re.MULTILINE):
            row = line.split(" | ")
            found |= {f"{table}; {row[0]}; {column}": cell for column, cell in enumerate(row, 1)}
    return found


def scaled(cell: str, factor: str | None) -> str:
    if not factor:
        return cell
    highest = max(float(figure) for figure in re.findall(r"[\d.]+", cell.replace(",", "")))
    return number(float(f"{highest * float(factor):.2g}"))


def render(page: str) -> dict[Path, str]:
    """Returns each table by the path of its page. A line whose figure is missing is left out."""
    known = cells(page)
    tables = {}
    for template in TEMPLATES.rglob("*.in"):
        lines = []
        for line in template.read_text(encoding="utf-8").splitlines():
            if missing := [name for name, _ in FIELD.findall(line) if name not in known]:
                print(f"{template.stem}: omitting a line; the benchmarks lack {missing[0]}", file=sys.stderr)
            else:
                lines.append(FIELD.sub(lambda field: scaled(known[field[1]], field[2]), line))
        tables[template.relative_to(TEMPLATES).with_suffix("")] = "\n".join(lines)
    return tables
