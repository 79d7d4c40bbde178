apiVersion: v2
name: rollcall
description: A service registry with health checks, DNS and watches, replicated with Raft
type: application
version: 0.8.0-dev
appVersion: 0.8.0-dev
kubeVersion: ">=1.27.0-0"
