# This is no part of .ci/run: it needs Go's database, and can begin to fail without any change.
name: vulnerabilities

on:
  push:
    branches: ["**"]
  pull_request:
  schedule:
    - cron: "43 4 * * *"
  workflow_call:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: golang:1.26-bookworm # the Go of the releases, whose standard library is checked too
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: go tool -modfile=scripts/tools/go.mod govulncheck ./...
        env:
          GOFLAGS: -buildvcs=false # the checkout belongs to another user, so git refuses it
