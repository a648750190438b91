name: ci
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    outputs:
      checksum:
        description: The SHA-256 of the tested tarball, as `sha256sum` prints it
        value: ${{ jobs.ci.outputs.checksum }}
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    outputs:
      checksum: ${{ steps.hash.outputs.checksum }}
    # .ci/run installs packages of Debian, as root.
    container:
      # The oldest Node that the client supports: its tests use the machine's own. The tools bring Node 24.
      image: node:20-bookworm
      # Tests kill processes, which an init must reap. One test mounts a small disk.
      options: --init --privileged
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # A test compares the frozen files of each release with their first commit.
          fetch-depth: 0
      # The lock files are made with npm 11, and Node 20 comes with npm 10.
      - run: npm install --global npm@11
      # The checkout belongs to the runner's user, so Git would refuse it to root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
      - id: hash
        run: cd tested && echo "checksum=$(sha256sum ./*.tgz)" | tee -a "$GITHUB_OUTPUT"
      # release.yml publishes this file.
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@v4
        with:
          name: package
          path: tested/*.tgz
          if-no-files-found: error
  workflows:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check the workflows with actionlint
        run: |
          "$CONDA/bin/conda" create -y -p "$RUNNER_TEMP/lint" --override-channels -c conda-forge actionlint
          "$RUNNER_TEMP/lint/bin/actionlint"
