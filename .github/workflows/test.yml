# Runs the test command on each push and pull request, as everybody can run it.
name: test
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
concurrency: {group: "test-${{ github.ref }}", cancel-in-progress: true}
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: golang:1.26-bookworm
      options: --privileged # the package is installed in a Debian of its own, with systemd
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2 # for Node and PostgreSQL 14, 16 and 18
      - run: bash .ci/run
  vulnerabilities: # not in .ci/run, because it needs Go's vulnerability database, and its result changes without a commit
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
