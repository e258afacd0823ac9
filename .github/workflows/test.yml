# Runs the README's command on three systems, and `.ci/run` on Debian: in full weekly and for tags.
name: Test

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 3 * * 0"
  workflow_dispatch:
    inputs:
      full:
        description: Run `.ci/run full`
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm test

  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: buildpack-deps:bookworm
      # Some tests create network namespaces and mount file systems.
      options: --privileged
    env:
      DEPTH: ${{ (github.event_name == 'schedule' || github.ref_type == 'tag' || inputs.full) && 'full' || '' }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-go@v7
        with:
          go-version: stable
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: dtolnay/rust-toolchain@stable
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/setup-python@v7
        with:
          python-version: "3.15"
      - uses: stCarolas/setup-maven@v5
        with:
          maven-version: 3.10.3
      - run: git config --global --add safe.directory '*'
      - run: .ci/run ${DEPTH:+"$DEPTH"}
