# Searches seeds that have never run, and checks that the simulations still find the known faults.
# Also runs all tests with their searches at full length: see test/suite/nightly.ts.
# Each finding is printed with the command that replays it.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  tests:
    uses: ./.github/workflows/ci.yml
    with:
      nightly: true
  search:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: core
            command: npm run sim -- --from "$FROM" --seeds 10000
          - name: splits
            command: npm run sim -- --splits --from "$FROM" --seeds 10000
          - name: whole path
            command: npm run sim -- --cluster --from "$FROM" --seeds 10000
          - name: handlers
            command: npm run sim -- --handlers --from "$FROM" --seeds 10000
          - name: copy
            command: npm run sim -- --copy --from "$FROM" --seeds 10000
          - name: bank
            command: npm run chaos -- --bank --seed "$FROM" --minutes 30
          - name: processes
            minio: true
            command: >-
              npm run chaos -- --processes --seed "$FROM" --minutes 30 &&
              npm run chaos -- --processes --mutants --seeds 1-3
          - name: bad day
            command: npm run chaos -- --bad-day
          - name: known faults
            command: npm run sim:mutants
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - name: Install MinIO
        if: matrix.minio
        run: |
          "$CONDA/bin/conda" create -y -p "$RUNNER_TEMP/minio" --override-channels -c conda-forge minio-server
          echo "$RUNNER_TEMP/minio/bin" >> "$GITHUB_PATH"
      - name: Choose seeds that no earlier run has had
        run: echo "FROM=$((100000 + GITHUB_RUN_NUMBER * 10000))" >> "$GITHUB_ENV"
      - run: ${{ matrix.command }}
