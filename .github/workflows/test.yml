name: test

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The scripts need root and Debian's packages. Tests create namespaces and mount file systems, so the container is
    # privileged. Its /tmp is a volume, because the tests of storage need a real file system.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests of upgrades build the previous release
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/run
