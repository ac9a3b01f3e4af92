"""Checks who reaches the chart's ports: its NetworkPolicies, and the proof that operators need."""

import json
import urllib.request
from pathlib import Path

from apiserver import ApiServer, Object
from chart import Release, issue_certificates, pods_of, render
from machine import Machine, database_url, run, wait
from nodes import require

# Pods outside the release, by their label `app`.
OUTSIDERS = {"operators": "toolbox", "scrapers": "prometheus", "console": "ingress"}
PERMISSION_DENIED = "7"


def ports_of(pod: Object) -> dict[str, int]:
    return {one["name"]: one["containerPort"] for one in pod["containers"][0]["ports"]}


def admits(policy: Object, port: int, protocol: str, labels: dict[str, str]) -> bool:
    """Evaluates a policy for a pod of its namespace, as a network plugin would."""
    for rule in policy["spec"]["ingress"]:
        selectors = [peer["podSelector"]["matchLabels"] for peer in rule.get("from", [])]
        is_peer = not selectors or any(one.items() <= labels.items() for one in selectors)
        if is_peer and {"port": port, "protocol": protocol} in rule["ports"]:
            return True
    return False


def check_policies(server: ApiServer) -> None:
    require("NetworkPolicy" not in render(), "the policies must be opt-in")

    values: Object = {key: [{"podSelector": {"matchLabels": {"app": app}}}] for key, app in OUTSIDERS.items()}
    values |= {"enabled": True, "extraIngress": [{"ports": [{"port": 7760}]}]}
    objects = server.dry_run_all(render(f"networkPolicy={json.dumps(values)}", "linkd.quic=true"))
    policies = {one["metadata"]["name"]: one for one in objects if one["kind"] == "NetworkPolicy"}
    pods = {
        one["metadata"]["name"]: one["spec"]["template"] for one in objects if one["kind"] == "StatefulSet"
    }

    peers = {name: pod["metadata"]["labels"] for name, pod in pods.items()}
    peers |= {app: {"app": app} for app in [*OUTSIDERS.values(), "stranger"]}
    expected = {"ops": {"prod-control", "toolbox"}, "probes": {"prometheus"}, "http": {"ingress"}}
    expected |= {name: set(peers) for name in ("tcp", "websocket", "routes")}
    for name, pod in pods.items():
        policy = policies[name]
        require(policy["spec"]["podSelector"]["matchLabels"] == peers[name], f"{name} has no policy")
        for port, number in (ports_of(pod["spec"]) | {"routes": 7760}).items():
            found = {peer for peer in peers if admits(policy, number, "TCP", peers[peer])}
            require(found == expected.get(port, set(pods)), f"{found} reach {port} of {name}")
    require(admits(policies["prod-linkd"], 7710, "UDP", {}), "clients must reach QUIC")


def obeys_without_proof(address: str) -> bool:
    """Asks for the status as a client of a proxy would. Five zero bytes are an empty gRPC message."""
    request = urllib.request.Request(f"http://{address}/linkstead.admin.Admin/Status", bytes(5))
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
        return bool(response.headers["grpc-status"] != PERMISSION_DENIED)


def check_ops_certificate(
    machine: Machine, server: ApiServer, certs: Path, secrets: dict[str, dict[str, str]]
) -> None:
    """Every caller is on loopback here, as behind the sidecar of a service mesh."""
    single = [f"{role}.replicas=1" for role in ("serviceManager", "globalCache", "linkd", "providers.game")]
    control = ["control.replicas=1", 'control.registry.store="memory"']
    objects = server.dry_run_all(render(*single, *control))
    objects += issue_certificates(server, certs, pods_of(objects))
    release = Release(machine, objects, secrets | {"database": {"url": database_url("access")}})
    for pod in release.pods:
        release.start(pod)
    machine.wait_until_ready([pod.name for pod in release.pods], 7792)

    for pod in release.pods:
        address = f"{machine.address(pod.name)}:{ports_of(pod.spec)['ops']}"
        require(not obeys_without_proof(address), f"{pod.name} obeys every caller on loopback")
    ops = f"--ops={machine.address('prod-service-manager-0')}:7700"
    print(run("linkstead", "status", ops, f"--cert={certs / 'prod-control-0.pem'}"), end="")

    def has_logged(name: str, text: str) -> bool:
        return text in (machine.directory / f"{name}.log").read_text()

    wait("the exit watcher", lambda: has_logged("prod-game-1-exit-watcher", "watching for the exits"))
    machine.processes["prod-game-1"].kill()
    wait("the watcher's report", lambda: has_logged("prod-global-cache-0", "its watcher reported"))
    release.stop([pod for pod in release.pods if pod.role != "provider"])
