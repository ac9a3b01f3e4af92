"""Runs the control plane's load balancer examples in front of the chart's instances."""

import json
import re
import signal
import ssl
import urllib.request
from functools import partial
from http.client import HTTPResponse
from pathlib import Path
from typing import Any

from chart import Release
from machine import Machine, replace_all, run, wait

SCOPE = "/scopes/bazaar/prod"


class Api:
    """A client of the HTTP API. An error status raises an OSError."""

    def __init__(self, ca: Path) -> None:
        # The certificate names the console, not the balancer's loopback address.
        context = ssl.create_default_context(cafile=ca)
        context.check_hostname = False
        tls = urllib.request.HTTPSHandler(context=context)
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)
        self.url, self.headers = "", {"Content-Type": "application/json"}

    def open(self, path: str, body: object = None) -> HTTPResponse:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/api/v1{path}", data, self.headers)
        response: HTTPResponse = self.opener.open(request, timeout=60)
        return response

    def call(self, path: str, body: object = None) -> Any:
        with self.open(path, body) as response:
            return json.load(response)

    def set_up(self, token: str) -> None:
        with self.open(
            "/setup", {"token": token, "name": "admin", "password": "a long password"}
        ) as response:
            cookie = response.headers["Set-Cookie"].partition(";")[0]
            self.headers |= {"Cookie": cookie, "X-CSRF-Token": json.load(response)["csrf"]}

    def reachable_nodes(self) -> int:
        return sum(node["reachable"] for node in self.call(f"{SCOPE}/nodes")["nodes"])

    def reaches(self, providers: int) -> bool:
        return len(self.call(f"{SCOPE}/functions/provider.status/broadcast", {})["replies"]) == providers


def start_balancer(machine: Machine, release: Release, certs: Path, program: str) -> None:
    pods = release.of("control")
    replacements = {f"10.0.0.{21 + index}": machine.address(pod.name) for index, pod in enumerate(pods)}
    replacements |= {"10.0.0.1": machine.address("agents"), "/etc/nginx": str(certs)}
    if program == "haproxy":
        file, command = "deploy/haproxy/control.cfg", ["haproxy", "-f"]
    else:
        file = "deploy/nginx/control.conf"
        command = ["nginx", "-p", ".", "-e", "stderr", "-g", "daemon off; pid nginx.pid;", "-c"]
        # The default directories belong to root.
        kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        replacements["http {"] = "http {" + "".join(f"{kind}_temp_path {kind};" for kind in kinds)
    config = machine.directory / Path(file).name
    config.write_text(replace_all(Path(file).read_text(), replacements))
    machine.start(program, [*command, str(config)])


def check_stream(api: Api) -> None:
    """A task's first event must arrive while the task runs, so the balancer does not buffer the stream."""
    task = api.call(f"{SCOPE}/functions/coins.payout/start", {"arguments": {"coins": 1, "pause_ms": 10_000}})
    with api.open(f"{SCOPE}/tasks/{task['id']}/stream") as stream:
        next(line for line in stream if line.startswith(b"data:"))
        if not api.call(f"{SCOPE}/tasks/{task['id']}/cancel", {})["changed"]:
            raise RuntimeError("the first event arrived only after the task had ended")


def check_frozen_owner(machine: Machine, api: Api, providers: int) -> None:
    """No read may fail while an owner is frozen, and its agents must move to other instances."""
    owner = machine.processes[api.call("/topology")["agents"][0]["owner"]]
    owner.send_signal(signal.SIGSTOP)
    try:
        for _ in range(9):
            api.call("/topology")
        wait("the agents to move", lambda: api.reaches(providers))
    finally:
        owner.send_signal(signal.SIGCONT)


def check_control(machine: Machine, release: Release, certs: Path) -> None:
    names, providers = [pod.name for pod in release.of("control")], len(release.of("provider"))
    run(
        "linkstead",
        "cert",
        "issue",
        "--dir",
        certs,
        "--role=linkd",
        "--node=console",
        "--name=console.example",
    )
    api = Api(certs / "ca.pem")
    for program, scheme in [("haproxy", "http"), ("nginx", "https")]:
        machine.wait_until_ready(names, 7792)
        start_balancer(machine, release, certs, program)
        api.url = f"{scheme}://{machine.address('agents')}:7751"
        wait(program, lambda: api.call("/info"))
        if api.call("/info")["setup_needed"]:
            logs = "".join((machine.directory / f"{name}.log").read_text() for name in names)
            api.set_up(re.findall(r"https://console\.example/#setup=([\w-]+)", logs)[0])
        wait("the agents to connect", partial(api.reaches, providers))
        wait("every node to be shown", lambda: api.reachable_nodes() == len(release.pods) - len(names))
        check_stream(api)
        check_frozen_owner(machine, api, providers)
        print(f"{program}: events stream, and no read failed while a control instance was frozen")
        machine.processes[program].terminate()
        machine.processes[program].wait()
