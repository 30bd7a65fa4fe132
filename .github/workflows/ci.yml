# A pull request and a push to main run the gate and the stage "race". Every stage runs each night, before a release, and
# on request. With so many stages, chance alone would often turn a push red.
# Each stage of .ci/run is a job of its own. A new stage needs no change here.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '23 2 * * *'
  workflow_dispatch:
  workflow_call: # from release.yml

permissions:
  contents: read

concurrency:
  # In a release, github.workflow is the caller's name, and the caller's own group would block this one.
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
      all: ${{ steps.list.outputs.all }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash
        env:
          # In a release, the event is the push of its tag.
          ALL: ${{ github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' }}
        run: |
          echo "all=$ALL" >>"$GITHUB_OUTPUT"
          .ci/run -l |
            awk -v all="$ALL" 'all == "true" || $2 == "gate" || $1 == "race" { print $1 }' |
            jq -nRr '"stages=\([inputs])"' >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.stage }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The stages install Debian's packages, and create namespaces as root.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
        exclude: [{stage: accidents}, {stage: systemd}, {stage: automation}, {stage: guides}, {stage: migration}, {stage: containers}, {stage: sources}, {stage: bridges}, {stage: pod}] # the job on-runner has them
    env:
      # The stage "test" runs as another user, whose build cache is the last of these.
      GO_CACHES: |
        /go/pkg/mod
        ~/.cache/go-build
        /var/cache/muster-newcomer
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # upgrades start from the commit of the last release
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
      - if: github.event_name == 'push' && github.ref_type == 'branch' && contains(fromJSON('["build", "test", "full", "lint", "race"]'), matrix.stage)
        uses: actions/cache/save@v5
        with:
          path: ${{ env.GO_CACHES }}
          key: go-${{ matrix.stage }}-${{ github.sha }}

  # These stages start containers. With cgroup v2, an engine inside a container cannot give them their cgroups.
  # The stage accidents needs new loop devices, which do not appear inside a container.
  on-runner:
    needs: list
    if: needs.list.outputs.all == 'true' # the gate has none of them
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        stage: [accidents, systemd, automation, guides, migration, containers, sources, bridges, pod]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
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
    needs: [list, stage, on-runner]
    runs-on: ubuntu-latest
    steps:
      - run: test "$RESULTS" = "$WANTED"
        env:
          WANTED: success ${{ needs.list.outputs.all == 'true' && 'success' || 'skipped' }}
          RESULTS: ${{ needs.stage.result }} ${{ needs.on-runner.result }}
