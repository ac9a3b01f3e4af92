"""Runs the compose files and the Helm chart as processes, with bots, load balancers and Prometheus."""

import json
import os
import re
import socket
import subprocess
import tempfile
import urllib.parse
from pathlib import Path

from access import check_ops_certificate, check_policies
from apiserver import ApiServer, Object
from chart import Pod, Release, issue_certificates, pods_of, render
from control import check_control
from machine import Machine, check_config, database_url, get, replace_all, run, wait
from new_project import check_new_project
from ready_server import check_ready_chart, check_ready_serve
from upgrade import check_upgrade
from values import check_values

DEPLOY = Path("deploy").resolve()


def check_compose(machine: Machine) -> None:
    command = [
        "docker-compose",
        "-f",
        str(DEPLOY / "compose.yaml"),
        "--profile=tools",
        "config",
        "--format=json",
    ]
    services = json.loads(run(*command, env={"POSTGRES_PASSWORD": "secret"}))["services"]
    nodes = [name for name in services if name not in ("certs", "postgres", "bots")]

    def mounted(name: str, text: str) -> str:
        mounts = {one["target"]: str(machine.directory / one["source"]) for one in services[name]["volumes"]}
        for directory in mounts.values():
            Path(directory).mkdir(exist_ok=True)
        return replace_all(text, mounts | {"$$": "$"})

    def local(name: str, text: str) -> str:
        hosts = {f"{node}:": f"{machine.address(node)}:" for node in nodes}
        return replace_all(mounted(name, text), hosts | {"0.0.0.0": machine.address(name)})

    # The second run finds the files of the first.
    for _ in range(2):
        run(*[local("certs", word) for word in services["certs"]["entrypoint"]])
    on_mongodb = run(*command[:3], f"--env-file={DEPLOY / 'mongodb.env'}", *command[4:])
    provider = json.loads(on_mongodb)["services"]["game-1"]["environment"]
    if provider["LINKSTEAD_PROVIDER__RECORDS__BACKEND"] != "mongodb" or "mongos" not in on_mongodb:
        raise RuntimeError("mongodb.env must start MongoDB and select it")
    check_config("bazaar", "run", [], {key: mounted("game-1", value) for key, value in provider.items()})
    url = database_url("compose")
    for name in nodes:
        program, (command,) = services[name]["build"]["target"], services[name]["command"]
        settings = services[name]["environment"].items()
        check_config(program, command, [], {key: mounted(name, value) for key, value in settings})
        env = {key: local(name, value) for key, value in settings}
        # Each container has its own loopback interface and name.
        env |= {"LINKSTEAD_NODE__OPS": f"{machine.address(name)}:7700"}
        for key, value in [("NODE__HOST", machine.address(name)), ("PROVIDER__RECORDS__URL", url)]:
            if f"LINKSTEAD_{key}" in env:
                env[f"LINKSTEAD_{key}"] = value
        machine.start(name, [program, command], env)
    machine.wait_until_ready(nodes, 7700)
    print(run("bazaar", *[local("bots", word) for word in services["bots"]["command"]]), end="")


def share_config(config: Path, game: Object) -> None:
    """Sets the modes as the compose file instructs. As root, it then reads the files as the image's user."""
    (chmod,) = re.findall(r"^# +(chmod .*)", (DEPLOY / "compose.serve.yaml").read_text(), re.MULTILINE)
    subprocess.run(chmod, shell=True, cwd=config.parent, check=True)
    if os.getuid() != 0:
        return

    (user,) = re.findall(r"^USER (\d+)", (DEPLOY / "Dockerfile").read_text(), re.MULTILINE)
    groups = [int(group) for group in game["group_add"]]
    read = ["wc", "serve.toml", "play.pem", "play.key"]
    subprocess.run(read, cwd=config, user=int(user), group=int(user), extra_groups=groups, check=True)


def check_serve(machine: Machine) -> None:
    config = machine.directory / "config"
    run("linkstead", "cert", "init", "--dir", config)
    run("linkstead", "cert", "issue", "--dir", config, "--role=linkd", "--node=play", "--name=localhost")
    run("linkstead", "ticket", "keygen", "--kid=1", "--dir", config)
    logins = f'auth = "ticket"\nticket.keys = ["{config}/ticket-1.pub"]'
    (config / "serve.toml").write_text(f'[linkd]\nwebsocket.origins = ["https://game.example"]\n{logins}\n')

    command = ["docker-compose", "-f", str(DEPLOY / "compose.serve.yaml"), "config", "--format=json"]
    variables = {"GAME_IMAGE": "bazaar", "POSTGRES_PASSWORD": "secret", "CONFIG_GID": str(os.getgid())}
    game = json.loads(run(*command, env=variables).replace("/etc/linkstead", str(config)))["services"]["game"]
    share_config(config, game)
    run("bazaar", "check-config", "--serve", *game["command"][1:], env=game["environment"])

    address = machine.address("game")
    env = {key: value.replace("0.0.0.0", address) for key, value in game["environment"].items()}
    env["LINKSTEAD_NODE__OPS"] = f"{address}:7700"
    env["LINKSTEAD_PROVIDER__RECORDS__URL"] = database_url("serve")
    machine.start("game", ["bazaar", *game["command"]], env)
    machine.wait_until_ready(["game"], 7792)
    bots(config, [address])
    machine.stop({"game": 45})


def bots(certs: Path, addresses: list[str]) -> None:
    addrs = ",".join(f"{address}:7710" for address in addresses)
    login = [f"--tls-ca={certs / 'ca.pem'}", f"--ticket-key={certs / 'ticket-1.key'}"]
    print(run("bazaar", "bots", f"--addrs={addrs}", "--bots=10", "--seconds=3", *login), end="")


def check_monitoring(machine: Machine, release: Release) -> None:
    """Prometheus must accept every query, and every metric must be one that the nodes document."""
    rules, address = DEPLOY / "prometheus/alerts.yml", f"{machine.address('prometheus')}:9090"
    targets = [f"{machine.address(pod.name)}:7792" for pod in release.pods]
    job = {"job_name": "linkstead", "scrape_interval": "1s", "static_configs": [{"targets": targets}]}
    config = {"rule_files": [str(rules)], "scrape_configs": [job]}
    (machine.directory / "prometheus.yml").write_text(json.dumps(config))
    flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
    machine.start("prometheus", ["prometheus", *flags])

    def query(expression: str) -> list[Object]:
        expression = expression.replace("$instance", ".*").replace("$__rate_interval", "1m")
        reply = get(f"http://{address}/api/v1/query?query={urllib.parse.quote(expression)}")
        return list(json.loads(reply)["data"]["result"])

    wait("Prometheus to scrape every node", lambda: len(query("rate(up[1m]) and up == 1")) == len(targets))
    panels = json.loads((DEPLOY / "grafana/linkstead.json").read_text())["panels"]
    expressions = [target["expr"] for panel in panels for target in panel["targets"]]
    with_data = sum(bool(query(expression)) for expression in expressions)
    print(f"{with_data} of the dashboard's {len(expressions)} queries have data")
    documented = Path("docs/reference/metrics.md").read_text()
    for metric in re.findall(r"linkstead_\w+", " ".join([rules.read_text(), *expressions])):
        if f"`{metric.removesuffix('_bucket')}`" not in documented:
            raise RuntimeError(f"no node has the metric {metric}")
    if firing := query('ALERTS{alertstate="firing"}'):
        raise RuntimeError(f"a healthy cluster raises alerts: {firing}")


def check_load_balancers(machine: Machine, release: Release, certs: Path) -> None:
    linkds, balancer = release.of("linkd")[:2], machine.address("balancer")
    release.stop(linkds)
    for pod in linkds:
        proxy = {"LINKSTEAD_LINKD__PROXY_PROTOCOL": "required", "LINKSTEAD_LINKD__PROXY_FROM": "127.0.0.0/8"}
        release.start(pod, proxy)
    machine.wait_until_ready([pod.name for pod in linkds], 7792)

    def is_served(pod: Pod) -> bool:
        status = json.loads(get(f"http://{machine.address(pod.name)}:7702/status"))
        return len(status["providers"]) == len(release.of("provider"))

    wait("the providers to connect", lambda: all(map(is_served, linkds)))
    addresses = {f"10.0.0.{11 + index}": machine.address(pod.name) for index, pod in enumerate(linkds)}
    nginx = ["nginx", "-p", ".", "-e", "stderr", "-g", "daemon off; pid nginx.pid;", "-c"]
    for command, file in [(["haproxy", "-f"], "haproxy/haproxy.cfg"), (nginx, "nginx/nginx.conf")]:
        config = machine.directory / Path(file).name
        config.write_text(replace_all((DEPLOY / file).read_text(), addresses | {"10.0.0.1": balancer}))
        machine.start(command[0], [*command, str(config)])
        wait(command[0], lambda: socket.create_connection((balancer, 7710)))
        print(command[0], end=": ")
        bots(certs, [balancer])
        machine.processes[command[0]].terminate()
        machine.processes[command[0]].wait()


def check_chart(machine: Machine) -> None:
    certs = machine.directory / "certs"
    run("linkstead", "cert", "init", "--dir", certs)
    run("linkstead", "cert", "issue", "--dir", certs, "--role=linkd", "--node=clients", "--name=localhost")
    run("linkstead", "ticket", "keygen", "--kid=1", "--dir", certs)
    tls = {"tls.crt": (certs / "clients.pem").read_text(), "tls.key": (certs / "clients.key").read_text()}
    tickets = {"ticket-1.pub": (certs / "ticket-1.pub").read_text()}
    secrets = {"clients-tls": tls, "ticket-keys": tickets, "database": {"url": database_url("chart")}}
    secrets["control-registry"] = {"url": database_url("control")}

    with Machine(machine.directory / "kubernetes") as control_plane:
        server = ApiServer(control_plane)
        objects = server.dry_run_all(render("linkd.quic=true"))
        objects += issue_certificates(server, certs, pods_of(objects))
        print(f"kube-apiserver accepts {len(objects)} objects")
        with Machine(machine.directory / "values") as checks:
            check_values(checks, server, certs, secrets)
        with Machine(machine.directory / "project") as project:
            check_new_project(project, server, certs, secrets)
        with Machine(machine.directory / "ready") as ready:
            check_ready_chart(ready, server, certs, secrets)
        check_policies(server)
        with Machine(machine.directory / "access") as access:
            check_ops_certificate(access, server, certs, secrets)
        check_upgrade(control_plane, server)

    release = Release(machine, objects, secrets)
    for pod in release.pods:
        release.start(pod)
    machine.wait_until_ready([pod.name for pod in release.pods], 7792)
    bots(certs, [machine.address(pod.name) for pod in release.of("linkd")])
    check_monitoring(machine, release)
    check_load_balancers(machine, release, certs)
    check_control(machine, release, certs)
    for role in ["control", "provider", "linkd", "global-cache", "service-manager"]:
        release.stop(release.of(role))
    print(f"{len(release.pods)} pods stopped within their grace periods")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        for check in (check_serve, check_ready_serve, check_compose, check_chart):
            with Machine(Path(directory) / check.__name__) as processes:
                check(processes)
