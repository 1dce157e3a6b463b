# Every test, for the nightly run and for a release.
name: All tests
on:
  workflow_call:
    inputs:
      # With "full", each row of slow links runs in all of its setups.
      matrix: { type: string, default: usual }
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        stage: [static, quick, programs, safety, simulator, slow]
    uses: ./.github/workflows/stage.yml
    with:
      name: ${{ matrix.stage }}
      command: PROCONSUL_TEST_MATRIX=${{ inputs.matrix }} .ci/run --all ${{ matrix.stage }}
      minutes: 180
  four-uses:
    uses: ./.github/workflows/uses.yml
