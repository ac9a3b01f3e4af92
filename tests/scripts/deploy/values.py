"""Renders the chart with each choice and limit of its schema, and runs each role's `check-config`."""

import json
from collections.abc import Iterator
from pathlib import Path

from apiserver import ApiServer, Object
from chart import HELM, Release, issue_certificates, pods_of, render
from machine import Machine

SCHEMA = json.loads((HELM / "linkstead/values.schema.json").read_text())
JWT = '[linkd.jwt]\nissuer = "game"\naudience = "game"\njwks_url = "https://127.0.0.1:1/keys"\n'
OWN_STORAGE = '[provider.records]\nbackend = "memory"\n'
# The further values that a setting needs.
COMPANIONS = {
    'linkd.auth="jwt"': [f"linkd.config={json.dumps(JWT)}"],
    # The game has tables, so it must name a storage of its own.
    'database.backend=""': [f"providers.game.config={json.dumps(OWN_STORAGE)}"],
    'control.registry.store="memory"': ["control.replicas=1"],
}
# The Secret that a setting needs, and its URL. `check-config` connects to nothing.
URLS = {
    'database.backend="mysql"': ("database", "mysql://game@127.0.0.1:1/game"),
    'database.backend="mongodb"': ("database", "mongodb://127.0.0.1:1/game"),
    'control.registry.store="redis"': ("control-registry", "redis://127.0.0.1:1"),
}
# The schema lists no choices for these.
FREE_FORM = [
    'linkd.websocketOrigins="*"',
    'linkd.websocketOrigins=["*"]',
    "linkd.websocketOrigins=[]",
    'control.game="bazaar"',
]


def settings_of(schema: Object, path: list[str]) -> Iterator[str]:
    """Yields KEY=JSON for each value of an enumeration or a boolean, and for each limit of a number."""
    values = [False, True] if schema.get("type") == "boolean" else schema.get("enum", [])
    for value in [*values, *[schema[limit] for limit in ("minimum", "maximum") if limit in schema]]:
        yield f"{'.'.join(path)}={json.dumps(value)}"

    if reference := schema.get("$ref"):
        yield from settings_of(SCHEMA["definitions"][reference.rpartition("/")[2]], path)
    for part in schema.get("allOf", []):
        # An enumeration beside it narrows the range of a key.
        narrowed = tuple(f"{'.'.join([*path, key])}=" for key in schema.get("properties", {}))
        yield from (one for one in settings_of(part, path) if not one.startswith(narrowed))
    for key, child in schema.get("properties", {}).items():
        yield from settings_of(child, [*path, key])
    if path == ["providers"]:
        yield from settings_of(schema["additionalProperties"], [*path, "game"])


def check_values(
    machine: Machine, server: ApiServer, certs: Path, secrets: dict[str, dict[str, str]]
) -> None:
    settings = [*settings_of(SCHEMA, []), *FREE_FORM]
    if unknown := {*COMPANIONS, *URLS} - set(settings):
        raise RuntimeError(f"the walk through the schema missed {unknown}")

    certificates = issue_certificates(server, certs, pods_of(server.dry_run_all(render())))
    checked = set()
    for setting in settings:
        manifests = render(setting, *COMPANIONS.get(setting, []))
        if manifests in checked:
            continue
        checked.add(manifests)

        urls = {URLS[setting][0]: {"url": URLS[setting][1]}} if setting in URLS else {}
        try:
            release = Release(machine, server.dry_run_all(manifests) + certificates, secrets | urls)
            for role in {pod.role for pod in release.pods}:
                release.check(release.of(role)[0])
        except Exception as error:
            error.add_note(f"with the chart's value {setting}")
            raise
    print(f"check-config accepts {len(settings)} values of the chart, in {len(checked)} renderings")
