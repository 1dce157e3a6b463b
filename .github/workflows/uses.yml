# The README's four uses on Windows and macOS. On Linux, they are part of .ci/run.
name: Uses
on: [workflow_call, workflow_dispatch]
permissions:
  contents: read
env:
  WRANGLER_SEND_METRICS: "false"
jobs:
  uses:
    strategy:
      fail-fast: false
      matrix:
        runner: [windows-latest, macos-latest]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      # This comes first, while the clone is fresh. PowerShell goes on after a failure, so each command is a step.
      - run: npm run agent -- new worker ../my-datacenter
      - run: npm install
        working-directory: ../my-datacenter
      - run: npm test
        working-directory: ../my-datacenter
      - run: npm ci --no-audit --no-fund
      - run: npm test -- system/uses/
