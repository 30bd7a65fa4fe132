# A pull request runs the gate and the stage "race". A push to main runs every stage.
# Each stage of .ci/run is a job of its own. A new stage needs no change here.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          .ci/run -l |
            awk -v event="$GITHUB_EVENT_NAME" 'event == "push" || $2 == "gate" || $1 == "race" { print $1 }' |
            jq -nRr '"stages=\([inputs])"' >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.stage }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The stages install Debian's packages, and create namespaces as root.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
        exclude: [{stage: systemd}, {stage: automation}, {stage: guides}, {stage: migration}, {stage: containers}, {stage: sources}, {stage: bridges}, {stage: pod}] # the job on-runner has them
    env:
      # The stage "test" runs as another user, whose build cache is the last of these.
      GO_CACHES: |
        /go/pkg/mod
        ~/.cache/go-build
        /var/cache/muster-newcomer
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # upgrades start from the commits of earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*'
      # Only pull requests read a cache. main starts without one, so that the caches that it saves do not grow.
      - if: github.event_name == 'pull_request'
        uses: actions/cache/restore@v5
        with:
          path: ${{ env.GO_CACHES }}
          key: go-${{ matrix.stage }}-${{ github.event.pull_request.base.sha }}
          restore-keys: |
            go-${{ matrix.stage }}-
            go-build-
      - run: .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
      # A repository has 10 GB for caches. So the stages that mostly need the program share the cache of "build".
      - if: github.event_name == 'push' && contains(fromJSON('["build", "test", "full", "lint", "race"]'), matrix.stage)
        uses: actions/cache/save@v5
        with:
          path: ${{ env.GO_CACHES }}
          key: go-${{ matrix.stage }}-${{ github.sha }}

  # These stages start containers. With cgroup v2, an engine inside a container cannot give them their cgroups.
  on-runner:
    if: github.event_name == 'push' # the gate has none of them
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        stage: [systemd, automation, guides, migration, containers, sources, bridges, pod]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: '1.26'
          cache: false # root has its own
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo git config --system --add safe.directory '*'
      - run: sudo env "PATH=$PATH" .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}

  # The one check that a protected branch needs to require.
  passed:
    if: always()
    needs: [stage, on-runner]
    runs-on: ubuntu-latest
    steps:
      - run: test "$RESULTS" = "$WANTED"
        env:
          WANTED: success ${{ github.event_name == 'push' && 'success' || 'skipped' }}
          RESULTS: ${{ needs.stage.result }} ${{ needs.on-runner.result }}
