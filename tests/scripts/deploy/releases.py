"""Installs, upgrades and rolls back the chart on a real API server, and checks the clients' Service.

Usage: releases.py HELM..., with one program for each major version of Helm. No pod runs.
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from apiserver import ApiServer, Object
from machine import Machine, run

CHART = "deploy/helm/linkstead"
PREVIOUS_COMMIT = "1859de7"
VALUES = "image.repository=game,image.tag=v1,linkd.tlsSecret=tls,skipRaftCheck=true"
ON = "linkd.quic=true"
OFF = "linkd.quic=false"
REFUSAL = "would also change TCP 7710"


class Release:
    """After each step, the Service must have its first address, TCP 7710 and the expected UDP port."""

    def __init__(self, server: ApiServer, helm: list[str], name: str, previous_chart: Path) -> None:
        self.server = server
        self.name = name
        self.previous_chart = previous_chart
        self.helm = [*helm, "--namespace=game"]
        self.is_server_side = not run(*self.helm, "version", "--short").startswith("v3")
        self.identity: list[object] = []

    def install_previous(self, values: str, udp: int | None) -> None:
        self.step(["install", self.name, str(self.previous_chart), f"--set={VALUES},{values}"], udp)

    def upgrade(self, values: str, udp: int | None, refusal: str = "") -> None:
        self.step(["upgrade", "--install", self.name, CHART, f"--set={VALUES},{values}"], udp, refusal)

    def roll_back(self, revision: int, udp: int | None) -> None:
        self.step(["rollback", self.name, str(revision)], udp)

    def step(self, args: list[str], udp: int | None, refusal: str = "") -> None:
        helm = subprocess.run([*self.helm, *args], capture_output=True, text=True, timeout=120, check=False)
        if bool(helm.returncode) != bool(refusal) or refusal not in helm.stderr:
            raise RuntimeError(f"helm {args} exited with {helm.returncode}: {helm.stderr}")

        service: Object = json.loads(
            self.server.request(f"/api/v1/namespaces/game/services/{self.name}-clients")
        )
        ports = [port for port in service["spec"]["ports"] if port["name"] != "websocket"]
        found = sorted((port["protocol"], port["port"], port["targetPort"]) for port in ports)
        if found != [("TCP", 7710, 7710), *([("UDP", udp, 7710)] if udp else [])]:
            raise RuntimeError(f"after helm {args}, the ports are {found}; expected UDP {udp}")

        node_port = next(port["nodePort"] for port in ports if port["protocol"] == "TCP")
        identity = [service["metadata"]["uid"], service["spec"]["clusterIP"], node_port]
        self.identity = self.identity or identity
        if identity != self.identity:
            raise RuntimeError(
                f"after helm {args}, the Service has changed from {self.identity} to {identity}"
            )


def turned_on_later(release: Release) -> None:
    port = 7710 if release.is_server_side else 7713
    release.install_previous(OFF, udp=None)
    release.upgrade(ON, udp=port)
    release.upgrade(f"{ON},image.tag=v2", udp=port)
    release.roll_back(1, udp=None)
    release.roll_back(2, udp=port)
    release.upgrade(OFF, udp=None)
    if not release.is_server_side:
        release.upgrade(f"{ON},linkd.quicPort=7710", udp=None, refusal=REFUSAL)


def shared_from_the_start(release: Release) -> None:
    release.install_previous(ON, udp=7710)
    release.upgrade(f"{ON},linkd.websocketOrigins={{https://game.example}}", udp=7710)
    release.upgrade(OFF, udp=None if release.is_server_side else 7710)
    release.roll_back(1, udp=7710)
    if not release.is_server_side:
        release.upgrade(f"{ON},linkd.quicPort=443", udp=7710, refusal=REFUSAL)


def port_of_its_own(release: Release) -> None:
    release.upgrade(f"{ON},linkd.quicPort=443", udp=443)
    release.upgrade(OFF, udp=None)
    release.roll_back(1, udp=443)


def extract_previous_chart(directory: Path) -> Path:
    archive = directory / "previous.tar"
    run("git", "archive", f"--output={archive}", PREVIOUS_COMMIT, CHART)
    run("tar", "--extract", f"--file={archive}", f"--directory={directory}")
    return directory / CHART


def main(helms: list[str]) -> None:
    histories: list[Callable[[Release], None]] = [turned_on_later, shared_from_the_start, port_of_its_own]
    with tempfile.TemporaryDirectory() as directory, Machine(Path(directory) / "kubernetes") as machine:
        previous_chart = extract_previous_chart(machine.directory)
        server = ApiServer(machine)
        kubeconfig = server.kubeconfig()
        cases = [(helm, history) for helm in helms for history in histories]

        # Helm limits its rate of requests, so it mostly waits.
        with ThreadPoolExecutor(len(cases)) as pool:
            runs = [
                pool.submit(
                    history,
                    Release(server, [helm, f"--kubeconfig={kubeconfig}"], f"case-{number}", previous_chart),
                )
                for number, (helm, history) in enumerate(cases)
            ]
            for one in runs:
                one.result()
    print(f"the clients' Service keeps its address and TCP port in {len(cases)} release histories")


if __name__ == "__main__":
    main(sys.argv[1:])
