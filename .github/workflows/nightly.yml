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
          - name: mixed
            command: npm run sim -- --mixed --from "$FROM" --seeds 5000
          - name: splits
            command: npm run sim -- --splits --from "$FROM" --seeds 10000
          - name: log
            command: npm run sim -- --cluster --from "$FROM" --seeds 10000
          - name: handlers
            command: npm run sim -- --handlers --from "$FROM" --seeds 10000
          - name: states
            command: npm run sim -- --states --from "$FROM" --seeds 10000
          - name: consumers
            command: npm run sim -- --consumers --from "$FROM" --seeds 10000
          - name: snapshots
            command: npm run sim -- --snapshots --from "$FROM" --seeds 10000
          - name: sick regions
            command: npm run sim:sickness
          - name: bank
            command: npm run chaos -- --bank --seed "$FROM" --minutes 30
          - name: processes
            minio: true
            command: >-
              npm run chaos -- --processes --seed "$FROM" --minutes 30 &&
              npm run chaos -- --processes --mutants --seeds 1-3
          - name: bad day
            command: npm run chaos -- --bad-day
          - name: soak
            command: npm run chaos -- --soak
          - name: known faults
            command: npm run sim:mutants
          # A real cluster's bill depends on timing, so these need a machine to themselves.
          - name: cost model
            command: >-
              npm run cost -- --check 60 --appends-per-s 10 --from wnam --logs 10 --readers 1 &&
              npm run cost -- --check 60 --appends-per-s 4 --logs 40 --handlers 1 --emit --wait-ms 200 &&
              npm run cost -- --check 60 --appends-per-s 0.4 --regions wnam --handlers 1 --emit &&
              npm run cost -- --check 60 --appends-per-s 4 --from wnam --handlers 1 --retention-days 1 &&
              npm run cost -- --check 60 --appends-per-s 4 --from wnam --logs 40 --handlers 1
              --calls --state --timers
          # Any advisory counts for what users install, and a serious one for our tools.
          - name: dependencies
            command: npm audit --omit=dev && npm audit --audit-level=high && npm audit signatures
          - name: coverage
            command: npm run coverage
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
      - if: matrix.name == 'coverage'
        uses: actions/upload-artifact@v4
        with:
          name: coverage
          path: coverage
      - if: failure() && matrix.name == 'soak'
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: .timberline/chaos
          include-hidden-files: true
