name: nightly

on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make vuln

  # A test that fails once in some hundred runs would otherwise fail somebody's unrelated change.
  repeat:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make repeat

  simulation:
    runs-on: ubuntu-latest
    timeout-minutes: 130
    strategy:
      fail-fast: false
      matrix:
        include:
          # Fails for a lost disk, split brain, a healthy host without power, or whatever two faults can cause.
          # Other violations have a ceiling.
          - {name: recommended, config: recommended, first: 9000000001}
          # Fails likewise, and if more schedules of the other configurations fail than is usual.
          - {name: mixed, config: '', first: 9100000001}
    name: simulation (${{ matrix.name }})
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # Each run has seeds of its own. A rerun has the same ones, so that it cannot pass by drawing others.
      - run: make chaos NIGHTLY=yes CONFIG=${{ matrix.config }} FIRST=$((${{ matrix.first }} + GITHUB_RUN_NUMBER * 2000)) SEEDS=2000
