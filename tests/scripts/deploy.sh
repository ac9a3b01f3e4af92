#!/usr/bin/env bash
# Checks deploy/ with the real tools. No container engine is needed: the containers run as processes.
# Usage: deploy.sh DIR, where DIR holds the programs linkstead and bazaar.
set -euo pipefail
programs=$(realpath "$1")
cd "$(dirname "$0")/../.."

prefix="${TMPDIR:-/tmp}/linkstead-kubernetes-$UID"
export PATH="$programs:$PATH:$prefix/bin:/usr/sbin"
if ! type helm kube-apiserver docker-compose > /dev/null 2>&1; then
    if ! command -v micromamba > /dev/null; then
        echo "helm, kube-apiserver or docker-compose is missing: install them, or micromamba" >&2
        exit 1
    fi
    micromamba create -qy -p "$prefix" -c conda-forge kubernetes-helm kubernetes-server docker-compose
fi

chart=(deploy/helm/linkstead --values deploy/helm/example-values.yaml)
helm lint --strict "${chart[@]}"

# The chart refuses these values, and names the cause.
refuses() {
    local output
    if output=$(helm template "${chart[@]}" --set "$1" 2>&1) || [[ $output != *"$2"* ]]; then
        echo "the chart must refuse $1 with \"$2\"; it printed: ${output:0:400}" >&2
        exit 1
    fi
}
refuses image.repository= "has no image"
refuses linkd.tlsSecret= "clients have no certificate"
refuses serviceManager.replicas=2 replicas
refuses linkd.stop.propagation=1 propagation
refuses providers.next.image.repository=game,providers.next.replicas=1,providers.next.firstServerId=3 "server id 3"
refuses control.registry.store=memory "need a shared registry"
refuses control.publicUrl= "set control.publicUrl"
refuses providers.agents.image.repository=game,providers.agents.replicas=1,providers.agents.firstServerId=9 "rename this set"
helm lint --strict "${chart[@]}" --set control.enabled=false
helm lint --strict "${chart[@]}" --set control.replicas=1,control.registry.store=memory

promtool test rules deploy/prometheus/alerts_test.yml
# pg_virtualenv runs a private PostgreSQL server for as long as its command.
pg_virtualenv -t python3 -B tests/scripts/deploy/main.py
