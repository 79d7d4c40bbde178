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
      - uses: ./.github/actions/toolchains
      # Fault injection needs root.
      - run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" CI=true .ci/run ${{ matrix.stage }}

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version-file: .nvmrc
      - run: npm ci
      - run: npm test
      - run: npm run chaos -- --faults killLeader --kills 2
      - name: npm start, and a write
        run: |
          npm start &
          node dist/cli/main.js register --service payment --host 127.0.0.1 --port 8080 --timeout-ms 60000
