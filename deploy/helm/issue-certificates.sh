#!/usr/bin/env bash
# Issues the missing certificates of one StatefulSet's pods, and prints the Secret that the chart mounts:
#   issue-certificates.sh certs prod-linkd linkd 0 3 | kubectl apply -f -
set -euo pipefail

if [[ $# -ne 5 || ! $4 =~ ^[0-9]+$ || ! $5 =~ ^[0-9]+$ ]]; then
    echo "usage: $0 CA_DIR STATEFULSET ROLE FIRST_ORDINAL LAST_ORDINAL" >&2
    exit 2
fi
dir=$1 set=$2 role=$3
files=(ca.pem)
for ordinal in $(seq "$4" "$5"); do
    node=$set-$ordinal
    [[ -e $dir/$node.key ]] || linkstead cert issue --dir "$dir" --role "$role" --node "$node" >&2
    files+=("$node.pem" "$node.key")
done

secret="apiVersion: v1"$'\n'"kind: Secret"$'\n'"metadata: { name: \"$set-certs\" }"$'\n'"data:"
for file in "${files[@]}"; do
    secret+=$'\n'"  $file: $(base64 < "$dir/$file" | tr -d '\n')"
done
echo "$secret"
