# A vulnerability can become known while no commit arrives. Unlike the stage "lint", this fails without the database.
name: Vulnerabilities

on:
  schedule:
    - cron: '23 5 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true # as for a release
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
