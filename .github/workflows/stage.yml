# Runs one command where all tests can run, and keeps the runner's records.
name: Stage
on:
  workflow_call:
    inputs:
      name: { type: string, required: true }
      command: { type: string, required: true }
      minutes: { type: number, default: 45 }
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-latest
    # The tests need Debian's packages: Ubuntu's Chromium is a snap.
    container:
      image: node:26-bookworm
      # Some tests mount small disks and make network namespaces.
      options: --privileged --init
    timeout-minutes: ${{ inputs.minutes }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The runner starts with the files that differ from the main branch.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$PWD"
      # With it, .ci/run installs a real Consul and an S3 server.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: ${{ inputs.command }}
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: test-runs-${{ inputs.name }}-${{ github.run_attempt }}
          path: build/test-runs
          if-no-files-found: ignore
