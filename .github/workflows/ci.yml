name: CI
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  test:
    strategy:
      matrix:
        stage: [static, quick, programs, safety]
    uses: ./.github/workflows/stage.yml
    with:
      name: ${{ matrix.stage }}
      command: .ci/run ${{ matrix.stage }}
  four-uses:
    uses: ./.github/workflows/uses.yml
