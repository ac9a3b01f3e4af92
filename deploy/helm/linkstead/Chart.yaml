apiVersion: v2
name: linkstead
description: A Linkstead cluster - service managers, global caches, gateways and a game's providers.
type: application
version: 0.2.0
appVersion: 0.2.0
# Providers take their server ids from StatefulSet start ordinals and the pod index label.
kubeVersion: ">=1.31.0-0"
