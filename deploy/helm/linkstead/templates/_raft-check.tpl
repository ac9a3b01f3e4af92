{{/*
Refuses an upgrade that could cost a Raft group its quorum. A Parallel StatefulSet replaces its pods from the highest
ordinal down and waits for each, but ignores a lower one that is not ready. Without a cluster, `lookup` finds nothing.

  namespace, name  the StatefulSet        checksum  of its new pod template
*/}}
{{- define "linkstead.checkRaftUpgrade" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .namespace .name }}
{{- if and $set (ne .checksum (dig "metadata" "annotations" "checksum/pod" "" $set)) }}
{{- $unready := "" }}
{{- range $index := until (int $set.spec.replicas) }}
{{- $member := printf "%s-%d" $.name $index }}
{{- $pod := lookup "v1" "Pod" $.namespace $member }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}
{{- $unready = $member }}
{{- else if $unready }}
{{- fail (printf "this upgrade would restart %s while %s is not ready, and their Raft group could lose its quorum; wait for that pod or repair it, or set skipRaftCheck=true" $member $unready) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
