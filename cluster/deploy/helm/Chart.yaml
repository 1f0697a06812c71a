apiVersion: v2
name: foxtail
description: A Redis-compatible, Raft-replicated database
type: application
version: 0.7.1
appVersion: "0.7.1"
kubeVersion: ">=1.30.0-0"
