"""Installs and upgrades the chart with Kubernetes' scheduler and StatefulSet controller.

No container runs: the check reports each pod's state in place of a kubelet.
"""

import json
import subprocess
import time
from functools import partial

from apiserver import ApiServer, Object
from machine import Machine, wait

NAMESPACE = "/api/v1/namespaces/game"
MEMBERS = [f"prod-service-manager-{ordinal}" for ordinal in range(3)]
RAFT_VOLUMES = 6
PODS = 15
# Of each node. The example's providers request CPU and memory.
CAPACITY = {"pods": "99", "cpu": "64", "memory": "256Gi"}


class Cluster:
    """Two workers and a tainted node."""

    def __init__(self, machine: Machine, server: ApiServer) -> None:
        self.server = server
        self.kubeconfig = f"--kubeconfig={server.kubeconfig()}"
        taint = {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}
        for name, taints in {"control-plane": [taint], "worker-1": [], "worker-2": []}.items():
            metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
            node = {"metadata": metadata, "spec": {"taints": taints}, "status": {"capacity": CAPACITY}}
            server.request("/api/v1/nodes", json.dumps(node))
        for number in range(RAFT_VOLUMES):
            spec = {
                "capacity": {"storage": "10Gi"},
                "accessModes": ["ReadWriteOnce"],
                "hostPath": {"path": "/unused"},
            }
            volume = {"metadata": {"name": f"volume-{number}"}, "spec": spec}
            server.request("/api/v1/persistentvolumes", json.dumps(volume))
        flags = [self.kubeconfig, "--leader-elect=false", "--secure-port=0"]
        machine.start("scheduler", ["kube-scheduler", *flags])
        controllers = ["--controllers=statefulset,persistentvolume-binder", "--flex-volume-plugin-dir=flex"]
        machine.start("controllers", ["kube-controller-manager", *flags, *controllers])

    def upgrade(self, settings: str, refusal: str = "") -> None:
        """Runs `helm upgrade`. It must succeed, or fail with `refusal` if that is given."""
        chart = ["deploy/helm/linkstead", "--values=deploy/helm/example-values.yaml", f"--set={settings}"]
        command = ["helm", "upgrade", "--install", "prod", *chart, "--namespace=game", self.kubeconfig]
        helm = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
        if bool(helm.returncode) != bool(refusal) or refusal not in helm.stderr:
            raise RuntimeError(f"helm upgrade with {settings} exited with {helm.returncode}: {helm.stderr}")

    def scheduled(self) -> dict[str, Object]:
        pods = json.loads(self.server.request(f"{NAMESPACE}/pods"))["items"]
        return {pod["metadata"]["name"]: pod for pod in pods if "nodeName" in pod["spec"]}

    def is_stopping(self, name: str) -> bool:
        return "deletionTimestamp" in self.scheduled()[name]["metadata"]

    def report(self, name: str, *, is_ready: bool) -> None:
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2020-01-01T00:00:00Z"}
        status = {"status": {"phase": "Running", "conditions": [ready]}}
        self.server.request(f"{NAMESPACE}/pods/{name}/status", json.dumps(status), "PATCH")

    def replace(self, name: str) -> None:
        """Ends a pod that is stopping, and waits for its successor."""
        self.server.request(f"{NAMESPACE}/pods/{name}?gracePeriodSeconds=0", method="DELETE")
        wait(f"a new {name}", lambda: name in self.scheduled())
        self.report(name, is_ready=False)


def check_upgrade(machine: Machine, server: ApiServer) -> None:
    cluster = Cluster(machine, server)
    cluster.upgrade("image.tag=1")
    wait("every pod to be scheduled", lambda: len(cluster.scheduled()) == PODS)
    families = json.loads(server.request(f"{NAMESPACE}/services/prod-clients"))["spec"]["ipFamilies"]
    if families != ["IPv4", "IPv6"]:
        raise RuntimeError(f"the clients' Service has only {families} on a dual-stack cluster")

    for name in cluster.scheduled():
        cluster.report(name, is_ready=name != MEMBERS[0])
    cluster.upgrade("image.tag=2", refusal=f"while {MEMBERS[0]} is not ready")
    cluster.upgrade("image.tag=1,providers.game.image.tag=2")
    cluster.report(MEMBERS[0], is_ready=True)
    cluster.upgrade("image.tag=2")
    for name in reversed(MEMBERS):
        wait(f"{name} to stop", partial(cluster.is_stopping, name))
        cluster.replace(name)
        # The controller must do nothing meanwhile.
        time.sleep(2)
        if any(map(cluster.is_stopping, MEMBERS)):
            raise RuntimeError(f"another member stops while {name} is not ready")
        cluster.report(name, is_ready=True)

    # A bad release stops at the highest ordinal, and the next upgrade may correct it.
    cluster.report(MEMBERS[2], is_ready=False)
    cluster.upgrade("image.tag=3")
    cluster.report(MEMBERS[0], is_ready=False)
    cluster.upgrade("image.tag=4,skipRaftCheck=true")
    print(f"{PODS} pods are scheduled on two workers, and an upgrade restarts one Raft member at a time")
