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
          apt-get -q install -y --no-install-recommends bzip2 ca-certificates curl git procps python3 python3-venv zstd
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
      # Package.resolved is not committed, and some test tools are not pinned, so both caches expire every week.
      - name: Compute the cache keys
        id: keys
        run: |
          echo "week=$(date -u +%G-%V)" >>"$GITHUB_OUTPUT"
          system=$({ swift --version && dpkg-query -W libc6-dev python3; } 2>&1 | sha256sum | cut -c 1-16)
          echo "system=$RUNNER_ARCH-$system" >>"$GITHUB_OUTPUT"
      # SwiftPM compares modification times. The dependencies' checkouts keep theirs in the cache, so they are not
      # compiled again. Holdfast's own files get new ones from the checkout, so they always are. There are no fallback
      # keys, because a module left over from another manifest could hide a missing dependency.
      - name: Cache the Swift dependencies
        uses: actions/cache@v4
        with:
          key: swift-${{ steps.keys.outputs.system }}-${{ steps.keys.outputs.week }}-${{ hashFiles('Package.swift', 'Tests/Tools/*.sh') }}
          path: |
            .build/*
            !.build/*-logs
            .build-optimized
      - name: Cache the linters, test servers and client libraries
        uses: actions/cache@v4
        with:
          key: tools-${{ steps.keys.outputs.system }}-${{ steps.keys.outputs.week }}-${{ hashFiles('.ci/lint', 'Tests/Integration/Servers/run', 'Tests/Integration/Drivers/install.sh', 'Tests/Integration/Conformance/apps/*/install', 'Tests/Integration/Apps/*/install') }}
          path: |
            .build-lint
            .build-servers
            .build-drivers
      - name: Run all checks
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run
