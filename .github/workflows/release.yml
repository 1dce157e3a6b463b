# CONTRIBUTING.md says what the owner must set up first.
name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency: release-${{ github.ref }}
defaults:
  run:
    shell: bash
env:
  DEBFULLNAME: ${{ vars.DEBFULLNAME }}
  DEBEMAIL: ${{ vars.DEBEMAIL }}
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: node scripts/release-notes.ts "$GITHUB_REF_NAME" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" >notes.md
      - uses: actions/upload-artifact@v4
        with:
          name: notes
          path: notes.md

  test:
    needs: check
    uses: ./.github/workflows/all.yml

  build:
    needs: check
    strategy:
      matrix:
        include:
          - { files: package, runner: ubuntu-24.04 }
          - { files: executable, runner: ubuntu-24.04 }
          - { files: executable, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    container: node:26-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - run: npm ci --no-audit --no-fund
      - run: .ci/release ${{ matrix.files }}
      - uses: actions/upload-artifact@v4
        with:
          name: files-${{ matrix.files }}-${{ matrix.runner }}
          path: build/release
          if-no-files-found: error

  # The jobs that may publish run no code of the project or its dependencies. Each can be repeated alone.
  github:
    needs: [test, build]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: "{files-*,notes}"
          merge-multiple: true
      - run: sha256sum proconsul* >SHA256SUMS
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md proconsul* SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}

  # This comes last, because npm never takes a version again.
  npm:
    needs: github
    # npm can trust a workflow only for a package that exists, so the owner publishes the first version by hand.
    if: vars.NPM_TRUSTS_WORKFLOW == 'true'
    runs-on: ubuntu-latest
    timeout-minutes: 15
    environment: release
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/download-artifact@v4
        with:
          pattern: files-package-*
          merge-multiple: true
      - run: npm publish ./proconsul-*.tgz --provenance --access public
