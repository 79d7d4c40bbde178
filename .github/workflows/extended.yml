name: Extended

on:
  schedule:
    - cron: '17 2 * * 6'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  stage:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 70
    strategy:
      fail-fast: false
      matrix:
        stage: [
          seeds, definitions, tests, chaos, damage, traffic, election, upgrade, upgrade-releases,
          mutants-raft, mutants-storage, mutants-reads, mutants-state, mutants-routing, mutants-api,
          deploy, matrix, operations, consul, clients, spring, spring-boot-3, eureka, proxies,
          containers, compose-adoption, compose-hosts, package, bench, width, soak, overload]
    steps:
      - uses: actions/checkout@v7
        with:
          # Some shards build earlier releases.
          fetch-depth: 0
      - uses: ./.github/actions/toolchains
      # Fault injection needs root. The log ends with the shard's result.
      - run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" CI=true .ci/extended ${{ matrix.stage }}
