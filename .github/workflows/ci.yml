# SPDX-License-Identifier: Apache-2.0
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # The tests create namespaces, mounts and cgroups as root, and need an init process that reaps orphans.
      options: --privileged --init
    steps:
      - name: Install prerequisites
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends bzip2 ca-certificates curl git procps python3 python3-venv
      - uses: actions/checkout@v4
        with:
          # .ci/lint checks its exemption list against an earlier commit.
          fetch-depth: 0
          persist-credentials: false
      # Test servers and some linters come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Run all checks
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run
