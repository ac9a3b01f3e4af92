"""Validates manifests with a server-side dry run against a private kube-apiserver."""

import json
import re
import secrets
import ssl
import urllib.error
import urllib.request
from typing import Any

from machine import Machine, run, wait

Object = dict[str, Any]

# The Prometheus Operator's schema is not installed, so only the metadata of a ServiceMonitor is validated.
SERVICE_MONITORS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: servicemonitors.monitoring.coreos.com }
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: { kind: ServiceMonitor, plural: servicemonitors }
  versions:
    - name: v1
      served: true
      storage: true
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
"""
NAMESPACE = """
apiVersion: v1
kind: Namespace
metadata: { name: game, labels: { pod-security.kubernetes.io/enforce: restricted } }
"""


class ApiServer:
    def __init__(self, machine: Machine) -> None:
        address, files = machine.address("apiserver"), machine.directory
        self.url, self.token = f"https://{address}:6443", secrets.token_hex()
        (files / "tokens.csv").write_text(f"{self.token},admin,1,system:masters\n")
        run("openssl", "genrsa", "-out", files / "account.key", "2048")
        etcd = f"http://{address}:23790"
        flags = f"--listen-client-urls={etcd} --advertise-client-urls={etcd}"
        machine.start("etcd", ["etcd", *flags.split(), f"--listen-peer-urls=http://{address}:23800"])
        flags = f"""
            --etcd-servers={etcd} --bind-address={address} --advertise-address={address} --cert-dir=.
            --endpoint-reconciler-type=none --token-auth-file=tokens.csv
            --service-cluster-ip-range=10.96.0.0/16,fd00:96::/112
            --service-account-issuer=test --service-account-key-file=account.key
            --service-account-signing-key-file=account.key
            --disable-admission-plugins=ServiceAccount,TaintNodesByCondition
        """
        machine.start("apiserver", ["kube-apiserver", *flags.split()])
        self.certificate = files / "apiserver.crt"
        wait("kube-apiserver", lambda: self.request("/readyz"))
        self.request("/api/v1/namespaces", NAMESPACE)
        self.request("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", SERVICE_MONITORS)
        wait("ServiceMonitor", lambda: self.request("/apis/monitoring.coreos.com/v1/servicemonitors"))

    def request(self, path: str, body: str | None = None, method: str | None = None) -> str:
        form = "merge-patch+json" if method == "PATCH" else "yaml"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{form}"}
        data = body.encode() if body else None
        request = urllib.request.Request(self.url + path, data, headers, method=method)
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.certificate))
        with urllib.request.build_opener(urllib.request.ProxyHandler({}), tls).open(request) as response:
            return str(response.read().decode())

    def kubeconfig(self) -> str:
        """Writes a client configuration for this server, and returns its path."""
        cluster = {"server": self.url, "certificate-authority": str(self.certificate)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        path = self.certificate.with_name("kubeconfig")
        path.touch(0o600)
        path.write_text(json.dumps(config))
        return str(path)

    def dry_run(self, api_version: str, kind: str, manifest: str) -> Object:
        """Returns the object as the server would store it. An unknown field is an error."""
        group = "api" if api_version == "v1" else "apis"
        plural = re.sub("y$", "ie", kind.lower()) + "s"
        path = f"/{group}/{api_version}/namespaces/game/{plural}?dryRun=All&fieldValidation=Strict"
        try:
            return dict(json.loads(self.request(path, manifest)))
        except urllib.error.HTTPError as error:
            raise RuntimeError(f"the server refused a {kind}: {error.read().decode()}") from error

    def dry_run_all(self, manifests: str) -> list[Object]:
        """Validates YAML documents, and a pod of each StatefulSet under the `restricted` standard."""
        objects = []
        for manifest in re.split(r"^---$", manifests, flags=re.MULTILINE):
            header = dict(re.findall(r"^(apiVersion|kind): (\S+)$", manifest, flags=re.MULTILINE))
            if header:
                objects.append(self.dry_run(header["apiVersion"], header["kind"], manifest))
        for spec in [one["spec"] for one in objects if one["kind"] == "StatefulSet"]:
            names = [claim["metadata"]["name"] for claim in spec.get("volumeClaimTemplates", [])]
            claims = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
            pod = {**spec["template"]["spec"], "volumes": spec["template"]["spec"]["volumes"] + claims}
            self.dry_run("v1", "Pod", json.dumps({"metadata": {"name": "pod"}, "spec": pod}))
        return objects
