name: torture

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  torture:
    name: ${{ matrix.torture }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350 # GitHub ends a job after six hours
    strategy:
      fail-fast: false
      matrix:
        # These are the arguments of scripts/torture. TestNightlyTortures compares them with the script.
        torture:
          - crash
          - cluster
          - failover
          - moves
          - restores
          - coordinators
          - consumers
          - streams
          - queues
          - transactions
          - version2
          - relay
          - tiered
          - mirror
          - failpoints
          - mixed
          - replacement
          - older
          - groups
          - bubble
          - race
          - stress
          - walks
          - powerloss
          - damage
          - hostile
          - memory
          - acls
          - logins
          - switch
          - kafka-tests
          - programs
          - service
          - release
          - kubernetes
          - fuzz 3
    container: # see test.yml
      image: golang:1.26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - name: scripts/torture
        shell: bash
        env:
          TORTURE: ${{ matrix.torture }}
        run: |
          read -ra arguments <<<"$TORTURE"
          scripts/torture "${arguments[@]}"
      - name: Keep the inputs that fuzzing has found
        if: failure() && startsWith(matrix.torture, 'fuzz')
        uses: actions/upload-artifact@v5
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz/"
