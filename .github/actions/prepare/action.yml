name: Prepare
description: Prepares a Debian container for the scripts, which install all other tools themselves.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - run: apt-get update -q && apt-get install -y -q iproute2 e2fsprogs procps
      shell: bash
    # scripts/fetch gets Helm, Kubernetes and SeaweedFS from conda-forge.
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
