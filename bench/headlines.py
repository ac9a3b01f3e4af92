"""Fills the READMEs' tables, whose templates are in bench/headlines/, from the tables of docs/benchmarks.md.

In a template, `{ROW; N}` stands for cell N, counted from 1, of the one row that starts with the cell ROW.
"""

import re
import sys
from pathlib import Path

TEMPLATES = Path(__file__).with_suffix("")


def render(page: str) -> dict[str, str]:
    """Returns each README's table by its file name."""
    lines = [re.sub("[*`]", "", line) for line in page.splitlines() if line.startswith("|")]
    rows = [[cell.strip() for cell in line.split("|")] for line in lines]

    def figure(field: re.Match[str]) -> str:
        column = int(field[2])
        cells = [row[column] for row in rows if row[1] == field[1] and column < len(row) - 1]
        if len(cells) != 1:
            sys.exit(f"failed to write the READMEs: {len(cells)} cells of the benchmarks match {field[0]}")
        return cells[0]

    return {
        template.stem: re.sub(r"\{(.+?); (\d+)\}", figure, template.read_text(encoding="utf-8")).strip()
        for template in TEMPLATES.glob("*.in")
    }
