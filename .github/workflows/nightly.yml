# Runs each step of `npm run nightly` on a machine of its own, and ends with a table of them.
# scripts/nightly.ts has the steps. docs/development/nightly.md explains them.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
    inputs:
      seed:
        type: string
        required: true
      tarball:
        description: The artifact with the tarball that the tests install
        type: string
        required: true
permissions:
  contents: read
jobs:
  # "Re-run failed jobs" does not repeat this job, so the steps keep their seed.
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - id: list
        run: |
          steps=$(npm run --silent nightly -- --list ${SEED:+--seed "$SEED"})
          echo "steps=$steps" | tee -a "$GITHUB_OUTPUT"
        env:
          SEED: ${{ inputs.seed }}
  step:
    name: step ${{ matrix.name }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.steps) }}
    # The tests need the same container as in ci.yml, which gives the reasons. The other steps need none.
    container:
      image: ${{ matrix.isTest && 'node:20-bookworm' || '' }}
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # The step `releases` builds earlier commits. 0 fetches all of them.
          fetch-depth: ${{ matrix.name == 'releases' && '0' || '1' }}
      - if: matrix.isTest
        run: |
          npm install --global npm@11
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/install-tools
      - if: ${{ !matrix.isTest }}
        uses: actions/setup-node@v4
        with:
          node-version: 24
      - name: Install MinIO
        if: matrix.name == 'processes'
        run: |
          "$CONDA/bin/conda" create -y -p "$RUNNER_TEMP/minio" --override-channels -c conda-forge minio-server
          echo "$RUNNER_TEMP/minio/bin" >> "$GITHUB_PATH"
      - run: npm ci
      - if: matrix.isTest && inputs.tarball
        uses: actions/download-artifact@v4
        with:
          name: ${{ inputs.tarball }}
          path: tested
      - if: matrix.isTest && inputs.tarball
        run: echo "PACKAGE_TARBALL=$(realpath tested/*.tgz)" >> "$GITHUB_ENV"
      - run: npm run nightly -- --only "$STEP" --seed "$SEED"
        env:
          STEP: ${{ matrix.name }}
          SEED: ${{ matrix.seed }}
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
  # This job asks GitHub for the results, because a step that has timed out can't report its own.
  table:
    needs: [list, step]
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions:
      actions: read
    steps:
      - shell: bash
        run: |
          gh run view "$GITHUB_RUN_ID" --repo "$GITHUB_REPOSITORY" --json jobs |
          jq -r --argjson steps "$STEPS" '
            "| step | result | minutes | to repeat it |", "|---|---|--:|---|",
            ($steps[] as {$name, $seed} | .jobs[] | select(.name | endswith("step " + $name))
              | (((.completedAt | fromdate) - (.startedAt | fromdate)) / 60 | round) as $minutes
              | "npm run nightly -- --only \($name) --seed \($seed)" as $command
              | "| \($name) | \(.conclusion) | \($minutes) | `\($command)` |")
          ' | tee -a "$GITHUB_STEP_SUMMARY"
        env:
          GH_TOKEN: ${{ github.token }}
          STEPS: ${{ needs.list.outputs.steps || '[]' }}
