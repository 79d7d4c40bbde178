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
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        stage: [seeds, mutants, integration, faults, upgrade, interop, package, bench]
    env:
      # A re-run of a job keeps the run's number, so it has the same seed and resumes.
      TEST_SEED: ${{ github.run_number }}
      PROGRESS_KEY: extended-${{ matrix.stage }}-${{ github.run_id }}-
    steps:
      - uses: actions/checkout@v7
        with:
          # Some stages build earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - uses: mamba-org/setup-micromamba@v3
      - uses: actions/cache/restore@v5
        with:
          path: .tmp/extended-progress.tsv
          key: ${{ env.PROGRESS_KEY }}${{ github.run_attempt }}
          restore-keys: ${{ env.PROGRESS_KEY }}
      # Fault injection needs root. The timeout leaves time to save the progress.
      - run: sudo env "PATH=$PATH" CI=true "TEST_SEED=$TEST_SEED" .ci/extended ${{ matrix.stage }}
        timeout-minutes: 345
      - uses: actions/cache/save@v5
        if: always()
        with:
          path: .tmp/extended-progress.tsv
          key: ${{ env.PROGRESS_KEY }}${{ github.run_attempt }}
