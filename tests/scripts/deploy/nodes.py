"""Starts and kills the nodes of a cluster, with their settings on the command line."""

from dataclasses import dataclass
from pathlib import Path

from machine import Machine

OPS_PORT = 7700


@dataclass
class Nodes:
    """The nodes of one cluster. `current` is the directory of this release's programs."""

    machine: Machine
    current: Path

    def ops(self, name: str) -> str:
        return f"{self.machine.address(name)}:{OPS_PORT}"

    def start(self, name: str, command: list[str], settings: list[str]) -> None:
        node = [f"id={name}", f"ops={self.ops(name)}", "insecure=true", "stop.propagation=0s"]
        node.append(f'service_manager=["{self.machine.address("service-manager")}:7720"]')
        flags = [f"--set=node.{one}" for one in node] + [f"--set={one}" for one in settings]
        self.machine.start(name, [*command, "--profile=dev", *flags])

    def start_services(self) -> None:
        for name in ["service-manager", "global-cache"]:
            listen = f"{name.replace('-', '_')}.listen={self.machine.address(name)}:7720"
            self.start(name, [str(self.current / "linkstead"), name], [listen])

    def kill(self, name: str) -> None:
        self.machine.processes[name].kill()
        self.machine.processes[name].wait()


def require(holds: object, what: str) -> None:
    if not holds:
        raise RuntimeError(what)
