name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container:
      # The labs install Debian 12's Pacemaker and Nova, and create namespaces and mounts.
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=2g
    env:
      GOTOOLCHAIN: auto # the image pins its own version, which may be older than go.mod's
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests build older releases from the history
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
