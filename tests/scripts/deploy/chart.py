"""Starts the pods of the rendered Helm chart as processes, with their arguments, variables and files."""

import base64
from dataclasses import dataclass
from pathlib import Path

from apiserver import Object
from machine import Machine, check_config, replace_all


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


class Release:
    def __init__(self, machine: Machine, objects: list[Object], secrets: dict[str, dict[str, str]]) -> None:
        self.machine, self.pods, self.secrets = machine, pods_of(objects), dict(secrets)
        self.config_maps = {
            one["metadata"]["name"]: one["data"] for one in objects if one["kind"] == "ConfigMap"
        }
        for one in [one for one in objects if one["kind"] == "Secret"]:
            files = {name: base64.b64decode(data).decode() for name, data in one["data"].items()}
            self.secrets[one["metadata"]["name"]] = files

    def of(self, role: str) -> list[Pod]:
        return [pod for pod in self.pods if pod.role == role]

    def start(self, pod: Pod, more_env: dict[str, str] | None = None) -> None:
        container, address = pod.spec["containers"][0], self.machine.address(pod.name)
        root = self.machine.directory / pod.name
        paths = {mount["mountPath"]: str(root / mount["name"]) for mount in container["volumeMounts"]}
        env = {one["name"]: self.value(pod, one) for one in container["env"]} | (more_env or {})
        references = {f"$({name})": value for name, value in env.items()}
        env = {name: replace_all(value, references) for name, value in env.items()}
        program = container["image"].rpartition("/")[2].partition(":")[0]
        command, *args = [replace_all(arg, paths) for arg in container["args"]]
        self.mount(pod, root, paths)
        for pod_ip in ("10.0.0.5", "fd00::5"):
            real = {name: value.replace(address, pod_ip) for name, value in env.items()}
            check_config(program, command, args, real)
        hosts = {other.host: self.machine.address(other.name) for other in self.pods}
        # A load balancer takes the place of the Service.
        hosts["prod-agents.game.svc"] = self.machine.address("agents")
        self.mount(pod, root, paths | hosts | {"[::]": address})
        self.machine.start(pod.name, [program, command, *args], env)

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

    def mount(self, pod: Pod, root: Path, replacements: dict[str, str]) -> None:
        for volume in pod.spec["volumes"]:
            if source := volume.get("secret"):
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
