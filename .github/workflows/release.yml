name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+", "v[0-9]+.[0-9]+.[0-9]+-*"]

permissions:
  contents: read

# No variable of GitHub has the host of its container registry. Set the repository's variable CONTAINER_REGISTRY to it.
# The chart names the image that push-image pushes. Without the variable, the images are only attached to the release.
env:
  IMAGE_REPOSITORY: ${{ vars.CONTAINER_REGISTRY && format('{0}/{1}', vars.CONTAINER_REGISTRY, github.repository) || '' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    uses: ./.github/workflows/test.yml

  vulnerabilities:
    uses: ./.github/workflows/vulnerabilities.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: # the image has files from Debian's packages, and buildah needs the privileges
      image: golang:1.26-bookworm
      options: --privileged --init --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: scripts/release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v5
        with:
          name: dist
          path: dist/
          if-no-files-found: error

  # The jobs that may write run no code of the repository or its dependencies.
  publish:
    needs: [test, vulnerabilities, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: dist
      - name: Create the release with its files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes --prerelease="$PRERELEASE" ./*

  push-image:
    if: vars.CONTAINER_REGISTRY != ''
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: dist
      - name: Push one image for both architectures
        env:
          REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
          TOKEN: ${{ github.token }}
        run: |
          buildah login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY" <<<"$TOKEN"
          buildah manifest create all
          gunzip gracchus-*-image-*.tar.gz
          for archive in gracchus-*-image-*.tar; do
            image=$(buildah pull --quiet "docker-archive:$archive")
            buildah manifest add all "containers-storage:$image"
          done
          buildah manifest push --all all "docker://${IMAGE_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
