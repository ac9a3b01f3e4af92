"""Writes the reference of `game.toml` from the JSON schema that the ready server prints."""

import json
from pathlib import Path
from typing import Any

SCHEMA = "crates/cli/template-none/game.schema.json"
TYPES = {"string": "text", "integer": "integer", "number": "number", "boolean": "`true` or `false`"}
Schema = dict[str, Any]


def describe(schema: Schema) -> str:
    """Returns the description as one line. The descriptions come from Rust, whose examples do not apply."""
    return " ".join(schema.get("description", "").partition("```")[0].split())


def variants(schema: Schema) -> list[Schema]:
    """Returns the fixed values of an enum, or of the items of a list."""
    found = [{"const": value} for value in schema.get("enum", [])] + ([schema] if "const" in schema else [])
    for inner in (
        schema.get("oneOf", []) + schema.get("anyOf", []) + ([schema["items"]] if "items" in schema else [])
    ):
        found += variants(inner)
    return [variant for variant in found if variant["const"] is not None]


def is_secret(schema: Schema) -> bool:
    return set(schema.get("properties", {})) == {"env", "file"}


def table_of(schema: Schema, path: str) -> tuple[Schema, str] | None:
    """Returns the TOML table that a key holds, with its header."""
    if "properties" in schema and not is_secret(schema):
        return schema, f"[{path}]"
    if "properties" in (schema.get("additionalProperties") or {}):
        return schema["additionalProperties"], f"[{path}.NAME]"
    if "properties" in schema.get("items", {}):
        return schema["items"], f"[[{path}]]"
    return None


def value_of(schema: Schema) -> str:
    if is_secret(schema):
        return "[secret](#secrets)"
    if "items" in schema:
        return f"list of {value_of(schema['items'])}"
    # Values that have a description are listed with it.
    if (fixed := variants(schema)) and not all(map(describe, fixed)):
        return ", ".join(f"`{json.dumps(variant['const'])}`" for variant in fixed)
    if schema.get("additionalProperties"):
        return f"table of {value_of(schema['additionalProperties'])} by name"
    if schema.get("format") == "time":
        return 'duration, such as `"10s"`'

    if fixed:
        return "text"

    kinds = schema.get("type") or [
        value_of(inner) for inner in schema.get("oneOf", []) + schema.get("anyOf", [])
    ]
    return " or ".join(TYPES.get(kind, kind) for kind in ([kinds] if isinstance(kinds, str) else kinds))


def entry(key: str, schema: Schema, is_required: bool) -> str:
    """Returns an item of a list, which fits a phone better than the row of a table."""
    facts = [value_of(schema)]
    if is_required:
        facts.append("required")
    elif schema.get("default") not in (None, "", [], {}):
        facts.append(f"by default `{json.dumps(schema['default'])}`")

    values = [f"  - `{json.dumps(it['const'])}`: {describe(it)}" for it in variants(schema) if describe(it)]
    return "\n".join([f"- **`{key}`** ({'; '.join(facts)}). {describe(schema)}", *values])


def blocks_of(schema: Schema, path: str) -> list[str]:
    """Returns the list of the plain keys, and then a section for each nested table."""
    entries = []
    sections = []
    required = schema.get("required", [])
    for key, inner in sorted(schema["properties"].items(), key=lambda pair: pair[0] not in required):
        if nested := table_of(inner, f"{path}.{key}".lstrip(".")):
            table, header = nested
            sections += [
                f"{'###' if path else '##'} `{header}`",
                describe(inner),
                *blocks_of(table, header.strip("[]")),
            ]
        else:
            entries.append(entry(key, inner, key in required))

    return ["\n".join(entries), *sections]


def render(root: Path) -> str:
    schema = json.loads((root / SCHEMA).read_text(encoding="utf-8"))
    return "\n\n".join(filter(None, ["## Top-level keys", *blocks_of(schema, "")]))
