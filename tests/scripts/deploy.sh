#!/usr/bin/env bash
# Checks deploy/ with the real tools. No container engine is needed: the containers run as processes.
# Usage: deploy.sh DIR, where DIR holds the programs linkstead and bazaar. A new project links the
# libraries of that build.
set -euo pipefail
programs=$(realpath "$1")
cd "$(dirname "$0")/../.."

prefix="${TMPDIR:-/tmp}/linkstead-kubernetes-$UID"
export PATH="$programs:$PATH:$prefix/bin:/usr/sbin"
if ! type helm kube-{apiserver,scheduler,controller-manager} docker-compose > /dev/null 2>&1; then
    if ! command -v micromamba > /dev/null; then
        echo "helm, a Kubernetes server program or docker-compose is missing: install them, or micromamba" >&2
        exit 1
    fi
    micromamba create -qy -p "$prefix" -c conda-forge kubernetes-helm kubernetes-server docker-compose
    # The stage `helm` shares this directory, and would install it again.
    touch "$prefix/installed"
fi

chart=(deploy/helm/linkstead --values deploy/helm/example-values.yaml)
helm lint --strict "${chart[@]}"

# Renders the chart with further values: YAML if they are in braces, otherwise those of --set.
render() {
    if [[ $1 == "{"* ]]; then
        helm template "${chart[@]}" --values - <<< "# YAML, not JSON."$'\n'"$1"
    else
        helm template "${chart[@]}" --set "$1"
    fi
}

# With these values, the manifests contain the text.
renders() {
    if [[ $(render "$1") != *"$2"* ]]; then
        echo "the chart must render $1 as $2" >&2
        exit 1
    fi
}
renders '{image: {tag: "1.10"}}' 'linkstead:1.10"'
renders image.tag=20261227 'linkstead:20261227"'
renders image.tag=0 'linkstead:0"'
renders '{globalCache: {storage: {size: 10737418240}}}' 'storage: 10737418240 '
renders '{linkd: {minReadySeconds: 0}}' 'minReadySeconds: 0'
helm template "${chart[@]}" --values deploy/helm/mongodb-values.yaml | grep 'backend = "mongodb"'
renders linkd.quic=true 'port: 7710, protocol: UDP'
renders linkd.quic=true,linkd.quicPort=443 'port: 443, protocol: UDP, targetPort: 7710'
renders ipv4Only=false 'listen = "[::]:7710"'
renders ipv4Only=true 'listen = "0.0.0.0:7710"'

# The chart refuses these values, and names the cause.
refuses() {
    local output
    if output=$(render "$1" 2>&1) || [[ $output != *"$2"* ]]; then
        echo "the chart must refuse $1 with \"$2\"; it printed: ${output:0:400}" >&2
        exit 1
    fi
}
refuses image.repository= "has no image"
for value in 20261227 1.10 1.0 010 12e3 no; do
    refuses "{image: {tag: $value}}" "put it in quotes"
    refuses "{providers: {game: {image: {tag: $value}}}}" "put it in quotes"
    refuses "{control: {environment: $value}}" environment
    refuses "{linkd: {tlsSecret: $value}}" tlsSecret
    refuses "{globalCache: {storage: {className: $value}}}" className
    refuses "{defaults: {podAnnotations: {release: $value}}}" podAnnotations
done
refuses defaults.minReadySeconds=30s minReadySeconds
refuses '{linkd: {insecureClient: "false"}}' insecureClient
refuses linkd.tlsSecret= "clients have no certificate"
refuses linkd.tlsSecret=,linkd.insecureClient=true,linkd.quic=true "QUIC is always encrypted"
refuses '{linkd: {ticketKeys: []}}' "list a key in linkd.ticketKeys"
refuses linkd.quicPort=7711 quicPort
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
