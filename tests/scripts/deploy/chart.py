"""Starts the pods of the rendered Helm chart as processes, with their arguments, variables and files."""

import base64
from dataclasses import dataclass
from pathlib import Path

from apiserver import ApiServer, Object
from machine import Machine, check_config, replace_all, run

HELM = Path("deploy/helm").resolve()


@dataclass
class Pod:
    name: str
    ordinal: int
    spec: Object
    role: str
    # Its name in the cluster's DNS.
    host: str


def pods_of(objects: list[Object]) -> list[Pod]:
    pods = []
    for one in [one for one in objects if one["kind"] == "StatefulSet"]:
        spec, template = one["spec"], one["spec"]["template"]["spec"]
        first, command = spec.get("ordinals", {}).get("start", 0), template["containers"][0]["args"][0]
        for ordinal in range(first, first + spec["replicas"]):
            name, role = f"{one['metadata']['name']}-{ordinal}", "provider" if command == "run" else command
            pods.append(Pod(name, ordinal, template, role, f"{name}.{spec['serviceName']}.game.svc"))
    return pods


def render(*settings: str) -> str:
    """Returns the manifests of the example values. A setting is KEY=JSON."""
    values = [f"--values={HELM / 'example-values.yaml'}", *[f"--set-json={one}" for one in settings]]
    return run("helm", "template", "prod", HELM / "linkstead", "--namespace=game", *values)


def issue_certificates(server: ApiServer, certs: Path, pods: list[Pod]) -> list[Object]:
    """Returns the Secrets with the certificates of these pods."""
    secrets = []
    for name, role in {(pod.name.rpartition("-")[0], pod.role) for pod in pods}:
        ordinals = [str(pod.ordinal) for pod in pods if pod.name.rpartition("-")[0] == name]
        secret = run(HELM / "issue-certificates.sh", certs, name, role, ordinals[0], ordinals[-1])
        secrets += server.dry_run_all(secret)
    return secrets


class Release:
    def __init__(self, machine: Machine, objects: list[Object], secrets: dict[str, dict[str, str]]) -> None:
        self.machine, self.pods, self.secrets = machine, pods_of(objects), dict(secrets)
        # The programs of images that are not on the PATH.
        self.programs: dict[str, str] = {}
        self.config_maps = {
            one["metadata"]["name"]: one["data"] for one in objects if one["kind"] == "ConfigMap"
        }
        for one in [one for one in objects if one["kind"] == "Secret"]:
            files = {name: base64.b64decode(data).decode() for name, data in one["data"].items()}
            self.secrets[one["metadata"]["name"]] = files

    def of(self, role: str) -> list[Pod]:
        return [pod for pod in self.pods if pod.role == role]

    def check(self, pod: Pod, more_env: dict[str, str] | None = None) -> None:
        """Runs the program's `check-config` on the pod's files, with an address of each family."""
        (program, command, *args), env = self.process(pod, pod.spec["containers"][0], more_env)
        address = self.machine.address(pod.name)
        self.mount(pod, {})
        for pod_ip in ("10.0.0.5", "fd00::5"):
            real = {name: value.replace(address, pod_ip) for name, value in env.items()}
            check_config(program, command, args, real)

    def start(self, pod: Pod, more_env: dict[str, str] | None = None) -> None:
        self.check(pod, more_env)

        hosts = {other.host: self.machine.address(other.name) for other in self.pods}
        # A load balancer takes the place of the Service.
        hosts["prod-agents.game.svc"] = self.machine.address("agents")
        self.mount(pod, hosts | {"[::]": self.machine.address(pod.name)})

        for sidecar in pod.spec.get("initContainers", []):
            self.machine.start(f"{pod.name}-{sidecar['name']}", *self.process(pod, sidecar))
        self.machine.start(pod.name, *self.process(pod, pod.spec["containers"][0], more_env))

    def process(
        self, pod: Pod, container: Object, more_env: dict[str, str] | None = None
    ) -> tuple[list[str], dict[str, str]]:
        """Returns a container's command and variables."""
        paths = self.paths(pod)
        env = {one["name"]: self.value(pod, one) for one in container["env"]} | (more_env or {})
        references = {f"$({name})": value for name, value in env.items()}
        env = {name: replace_all(value, references | paths) for name, value in env.items()}
        image = container["image"].rpartition("/")[2].partition(":")[0]
        program = self.programs.get(image, image)
        return [program, *[replace_all(arg, paths) for arg in container["args"]]], env

    def paths(self, pod: Pod) -> dict[str, str]:
        """Returns the local directory of each mount. The containers of a pod have the same mounts."""
        mounts = pod.spec["containers"][0]["volumeMounts"]
        return {one["mountPath"]: str(self.machine.directory / pod.name / one["name"]) for one in mounts}

    def stop(self, pods: list[Pod]) -> None:
        self.machine.stop({pod.name: pod.spec["terminationGracePeriodSeconds"] for pod in pods})

    def value(self, pod: Pod, variable: Object) -> str:
        match variable.get("valueFrom"):
            case {"secretKeyRef": {"name": name, "key": key}}:
                return self.secrets[name][key]
            case {"fieldRef": {"fieldPath": path}}:
                return {
                    "metadata.name": pod.name,
                    "status.podIP": self.machine.address(pod.name),
                    "metadata.labels['apps.kubernetes.io/pod-index']": str(pod.ordinal),
                }[path]
        return str(variable["value"])

    def mount(self, pod: Pod, addresses: dict[str, str]) -> None:
        root = self.machine.directory / pod.name
        replacements = self.paths(pod) | addresses
        for volume in pod.spec["volumes"]:
            if "emptyDir" in volume:
                files = {}
            elif source := volume.get("secret"):
                files = self.secrets[source["secretName"]]
            else:
                source = volume["configMap"]
                texts = self.config_maps[source["name"]]
                files = {name: replace_all(text, replacements) for name, text in texts.items()}
            (root / volume["name"]).mkdir(parents=True, exist_ok=True)
            for name, text in files.items():
                path = root / volume["name"] / name
                path.unlink(missing_ok=True)
                path.write_text(text)
                path.chmod(source["defaultMode"])
