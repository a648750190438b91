# Publishes the tarball that the tests ran on, once a person approves. docs/releasing.md has the setup.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  tests:
    uses: ./.github/workflows/ci.yml
  nightly:
    needs: tests
    uses: ./.github/workflows/nightly.yml
    permissions:
      contents: read
      actions: read
    with:
      # The tag records this seed, so anybody can repeat the run.
      seed: "100000"
      tarball: package
  checks:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag, the package and the changelog name the same version
        run: |
          version=$(jq -r .version package.json)
          test "$GITHUB_REF_NAME" = "v$version"
          grep -F "## [$version] - " CHANGELOG.md
  # Only this job may publish, so it builds nothing, installs nothing and runs no code of a dependency.
  publish:
    needs: [tests, nightly, checks]
    # Its required reviewers give the approval, and npm trusts no job outside it.
    environment: npm
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - uses: actions/download-artifact@v4
        with:
          name: package
      # Any job of this run can replace an artifact, and the nightly ones install packages without a lock file.
      - run: test "$(sha256sum ./*.tgz)" = "$CHECKSUM"
        env:
          CHECKSUM: ${{ needs.tests.outputs.checksum }}
      - run: npm publish ./timberline-*.tgz --tag "$TAG"
        env:
          # A version with a hyphen is a pre-release.
          TAG: ${{ contains(github.ref_name, '-') && 'next' || 'latest' }}
