"""Runs the image of `linkstead new --language none` as processes, from the compose file and the chart."""

import json
import shutil
from pathlib import Path

from apiserver import ApiServer
from chart import Release, issue_certificates, pods_of, render
from machine import Machine, database_url, run
from new_project import VALUES

COMPOSE_FILE = Path("deploy/compose.serve.yaml").resolve()


def build_image(machine: Machine) -> dict[str, str]:
    """Copies the game's files as its Dockerfile does, and returns the image's variables."""
    project = machine.directory / "my-game"
    image = machine.directory / "image"
    run("linkstead", "new", project, "--language=none")
    admitted = (project / ".dockerignore").read_text().split()

    variables = {}
    for line in (project / "Dockerfile").read_text().splitlines():
        match line.split():
            case ["COPY", source, _] if f"!{source}" not in admitted:
                raise RuntimeError(f".dockerignore hides {source} from the Dockerfile")
            case ["COPY", source, to] if source != "linkstead":
                target = image / to.lstrip("/")
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.move(project / source, target)
            case ["ENV", setting]:
                name, path = setting.split("=")
                variables[name] = f"{image}{path}"
    return variables


def play(address: str, certs: Path, image: dict[str, str]) -> None:
    flags = [f"--addrs={address}:7710", f"--tls-ca={certs / 'ca.pem'}", "--bots=10", "--seconds=3"]
    print(run("linkstead", "bots", *flags, env=image), end="")


def check_ready_serve(machine: Machine) -> None:
    image = build_image(machine)
    config = machine.directory / "config"
    run("linkstead", "cert", "init", "--dir", config)
    run("linkstead", "cert", "issue", "--dir", config, "--role=linkd", "--node=play", "--name=localhost")
    (config / "serve.toml").write_text('linkd.websocket.origins = ["https://game.example"]\n')

    variables = {"GAME_IMAGE": "my-game", "POSTGRES_PASSWORD": "secret"}
    rendered = run("docker-compose", "-f", COMPOSE_FILE, "config", "--format=json", env=variables)
    game = json.loads(rendered.replace("/etc/linkstead", str(config)))["services"]["game"]
    run("linkstead", "check-config", "--serve", *game["command"][1:], env=game["environment"] | image)

    address = machine.address("game")
    env = {key: value.replace("0.0.0.0", address) for key, value in game["environment"].items()}
    env["LINKSTEAD_NODE__OPS"] = f"{address}:7700"
    env["LINKSTEAD_PROVIDER__RECORDS__URL"] = database_url("ready_serve")
    machine.start("game", ["linkstead", *game["command"]], env | image)
    machine.wait_until_ready(["game"], 7792)

    play(address, config, image)
    machine.stop({"game": 45})


def check_ready_chart(
    machine: Machine, server: ApiServer, certs: Path, secrets: dict[str, dict[str, str]]
) -> None:
    image = build_image(machine)
    objects = server.dry_run_all(render(*VALUES))
    objects += issue_certificates(server, certs, pods_of(objects))
    release = Release(machine, objects, secrets | {"database": {"url": database_url("ready_chart")}})
    release.programs["my-game"] = "linkstead"

    for pod in release.pods:
        release.start(pod, image if pod.role == "provider" else None)
    machine.wait_until_ready([pod.name for pod in release.pods], 7792)

    play(machine.address("prod-linkd-0"), certs, image)
    release.stop(release.of("provider"))
