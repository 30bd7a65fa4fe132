# Turns a tag such as v0.3.0 into a release and an image. The stage "release" of .ci/run tests the scripts.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+', 'v[0-9]+.[0-9]+.[0-9]+-*']

# Each job names what it needs. The job that runs Go's tools and dependencies cannot write anywhere.
permissions: {}

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}

jobs:
  stages:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  # Two machines build the same files, without a cache. Nothing is published unless they agree.
  build:
    needs: stages
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    strategy:
      matrix:
        copy: [first, second]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: '1.27'
          check-latest: true # the two machines may come with different patch releases
          cache: false
      - run: contrib/package/release.sh "$GITHUB_REF_NAME" out/files
        env:
          MAINTAINER: ${{ vars.MAINTAINER || format('{0} <{0}@users.noreply.github.com>', github.repository_owner) }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.copy }}
          path: out/files
          if-no-files-found: error
          overwrite: true

  compare:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          path: out
      - run: contrib/package/compare.sh out/first out/second

  image:
    needs: compare
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: first
          path: out/first
      - run: sudo apt-get update && sudo apt-get install -y podman qemu-user-static
      - run: >-
          sudo --preserve-env=GITHUB_SERVER_URL,GITHUB_REPOSITORY,REGISTRY_USER,REGISTRY_PASSWORD
          contrib/package/push-image.sh "$GITHUB_REF_NAME" out/first ghcr.io
        env:
          REGISTRY_USER: ${{ github.actor }}
          REGISTRY_PASSWORD: ${{ github.token }}

  # The release comes last, because its notes name the image.
  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: first
          path: out/first
      - run: contrib/package/publish.sh "$GITHUB_REF_NAME" out/first ghcr.io
        env:
          GH_TOKEN: ${{ github.token }}
