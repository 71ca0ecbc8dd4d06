# Runs the stages of .ci/run side by side. Every night, DBBOT_TEST_ALL makes their tests try more cases.
name: test
on:
  push: {branches: [main]}
  pull_request:
  schedule: [{cron: "17 2 * * *"}]
permissions: {contents: read}
concurrency: {group: "test-${{ github.event_name }}-${{ github.ref }}", cancel-in-progress: true}
jobs:
  stage:
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: [test, race, releases, lint, long, stories, evidence, outages, tools, versions, package]
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 180 || 60 }}
    container:
      image: golang:1.27-bookworm
      options: --privileged # the package is installed in a Debian of its own, with systemd
    env:
      DBBOT_TEST_ALL: ${{ github.event_name == 'schedule' && '1' || '' }}
      TEST_TIMEOUT: ${{ github.event_name == 'schedule' && '2h' || '' }}
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: echo "WEEK=$(date +%G-%V)" >>"$GITHUB_ENV"
      - uses: actions/cache@v4 # an entry never changes, so each week starts a new one
        with:
          path: |
            ~/.cache/go-build
            ~/.cache/golangci-lint
          key: build-${{ matrix.stage }}-${{ env.WEEK }}-${{ hashFiles('**/go.sum', '.ci/compiler') }}
          restore-keys: build-${{ matrix.stage }}-
      - uses: actions/cache@v4
        with:
          path: /go/pkg/mod/cache/download
          key: modules-${{ hashFiles('**/go.sum') }}
      - uses: mamba-org/setup-micromamba@v2 # for Node and PostgreSQL 14, 16 and 18
        if: contains(fromJSON('["lint", "tools", "versions"]'), matrix.stage)
      - run: bash .ci/run ${{ matrix.stage }}
  vulnerabilities: # not in .ci/run, because it needs Go's vulnerability database, and its result changes without a commit
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
