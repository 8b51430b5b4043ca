# SPDX-License-Identifier: Apache-2.0
name: Long tier

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: long-${{ github.ref }}

jobs:
  # Each suite has its own job, because a hosted job ends after six hours. Nothing is cached, so these jobs also show
  # that the tests still work from a fresh clone.
  suite:
    name: ${{ matrix.suite }}
    runs-on: ubuntu-24.04
    timeout-minutes: 355
    strategy:
      fail-fast: false
      matrix:
        suite:
          - core
          - core --debug
          - compatibility
          - host-loss
          - servers
          - runbooks
          - drivers
          - manual
          - conformance
          - recipes
          - apps
          - real-apps
          - frameworks
          - systemd
          - containers
          - alerts
          - documentation
    container:
      image: swift:6.3-bookworm
      # The tests create namespaces, mounts and cgroups as root, and need an init process that reaps orphans.
      options: --privileged --init
    env:
      # Half the defaults. The core job runs several fuzzers and several kinds of fault injection for this long each.
      HOLDFAST_FUZZ_SECONDS: 1800
      HOLDFAST_NEMESIS_SECONDS: 1800
    steps:
      - name: Install prerequisites
        run: |
          apt-get -q update
          apt-get -q install -y --no-install-recommends bzip2 ca-certificates curl git procps python3 python3-venv
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      # Test servers come from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Run the suite
        # Shorter than the job's limit, so that the logs of a test that hangs are still uploaded.
        timeout-minutes: 340
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          ./Tests/run --long ${{ matrix.suite }}
      # The logs name the seeds that failed.
      - name: Upload the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.suite }}
          path: |
            .build/test-logs
            .build/fault-logs
            .build/fuzzing
          include-hidden-files: true
