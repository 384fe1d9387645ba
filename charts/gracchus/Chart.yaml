apiVersion: v2
name: gracchus
description: A message broker that speaks Kafka's protocol and keeps its state in ZooKeeper
type: application
# scripts/release replaces both with the version of the release.
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0" # the first with ValidatingAdmissionPolicy
keywords: [kafka, zookeeper, message broker, queue]
annotations:
  licenses: Apache-2.0
