name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  all:
    uses: ./.github/workflows/all.yml
    with:
      matrix: full
  # Load has found real faults that a quiet machine hides.
  under-load:
    strategy:
      fail-fast: false
      matrix:
        stage: [quick, programs, safety]
    uses: ./.github/workflows/stage.yml
    with:
      name: ${{ matrix.stage }}-under-load
      command: .ci/run --load --repeat=10 ${{ matrix.stage }}
      minutes: 350
  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm ci --no-audit --no-fund
      - run: .ci/new-seeds
