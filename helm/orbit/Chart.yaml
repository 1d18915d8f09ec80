apiVersion: v2
name: orbit
description: A cluster of the Orbit durable workflow runtime
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.27.0-0"
keywords: [workflow, durable-execution, raft]
