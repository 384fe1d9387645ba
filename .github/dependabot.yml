# Proposes updates once a week. TestUpdatesCoverAllModules compares the folders with the repository.
version: 2
updates:
  - package-ecosystem: gomod
    directories:
      - /
      - /compat-tests
      - /compat-tests/packages/testdata/testcontainers/go
      - /examples/half/go
      - /scripts/tools
      - /scripts/tools/actionlint
    schedule:
      interval: weekly
    allow:
      - dependency-type: all # indirect modules are in the program too
    groups:
      go: # one pull request, because compat-tests builds with the product's versions
        patterns: ["*"]

  - package-ecosystem: github-actions
    directories:
      - /
      - /.github/actions/prepare
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]

  # This proposes a new release of Go. Its patches need no change, because the tag of the image follows them.
  - package-ecosystem: docker
    directory: /
    schedule:
      interval: weekly
