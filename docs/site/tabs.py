"""Turns a page's tabs into HTML, to which tabs.js adds buttons. CONTRIBUTING.md has the convention."""

import re

LABELS = {
    "server": ["Files", "TypeScript", "Rust"],
    "client": ["JavaScript", "C#", "Lua", "C++", "Rust"],
}
TRANSLATIONS = {"配置文件": "Files"}


def choices(line: str, group: str) -> list[str]:
    """Returns the choices of a label such as `**Files and TypeScript**`, and none for other lines."""
    bold = re.fullmatch(r"\*\*([^*]+)\*\*", line)
    names = [TRANSLATIONS.get(name, name) for name in re.split(r" and |, | ?和 ", bold[1])] if bold else []
    return names if all(name in LABELS[group] for name in names) else []


def render(text: str, page: str) -> str:
    """Exits with the page and the line of a mistake in the markers."""
    lines = []
    group = ""
    has_tab = False
    in_code = False
    for number, line in enumerate(text.split("\n"), 1):
        bare = line.strip()
        indent = line[: len(line) - len(line.lstrip())]
        if in_code or not bare:
            in_code = in_code and not bare.startswith("```")
            lines.append(line)
        elif start := re.fullmatch(r"<!-- tabs: (.*) -->", bare):
            if group or start[1] not in LABELS:
                raise SystemExit(f"{page}:{number}: expected `server` or `client` tabs, outside other tabs")
            group = start[1]
            has_tab = False
            lines.append(f'{indent}<div class="tabs" data-group="{group}">')
        elif group and (names := choices(bare, group)):
            label = f'<p class="tab-label">{bare.strip("*")}</p>'
            tab = f'<div class="tab" data-choices="{" ".join(names)}">{label}'
            lines.append(f"{indent}{'</div>' if has_tab else ''}{tab}")
            has_tab = True
        elif group and not has_tab:
            raise SystemExit(f"{page}:{number}: expected a bold label, one of {', '.join(LABELS[group])}")
        elif bare == "<!-- /tabs -->":
            if not group:
                raise SystemExit(f"{page}:{number}: no tabs are open here")
            group = ""
            lines.append(f"{indent}</div></div>")
        else:
            in_code = bare.startswith("```")
            lines.append(line)

    if group:
        raise SystemExit(f"{page}: the last tabs lack `<!-- /tabs -->`")
    return "\n".join(lines)
