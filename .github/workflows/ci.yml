name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 80
    strategy:
      fail-fast: false
      matrix:
        stage: [static, unit, integration, faults, upgrade, interop, package]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade stage builds earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@v3
      # Fault injection needs root.
      - run: sudo env "PATH=$PATH" CI=true .ci/run ${{ matrix.stage }}
