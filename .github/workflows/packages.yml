# SPDX-License-Identifier: Apache-2.0
name: Packages

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    name: ${{ matrix.format }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        # A binary needs at least the libc it was built with, so each package is built on its oldest target.
        include:
          - format: deb
            image: swift:6.3-bookworm
            prepare: apt-get -q update
            script: systemd/package
          - format: rpm
            image: swift:6.3-rhel-ubi9
            prepare: dnf install -y rpm-build systemd-devel libyaml-devel zlib-devel pkgconf-pkg-config
            script: systemd/package-rpm
    container: ${{ matrix.image }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Prepare the system
        run: ${{ matrix.prepare }}
      - name: Build the package
        run: ${{ matrix.script }} .build/package
      - name: Check that the tag matches the version
        run: |
          version=${GITHUB_REF_NAME#v}
          if ! ls .build/package/holdfast[_-]"$version"[_-]*; then
            echo "The tag $GITHUB_REF_NAME does not match the version in Sources/Wording/Version.swift." >&2
            exit 1
          fi
      - uses: actions/upload-artifact@v4
        with:
          name: holdfast-${{ github.ref_name }}-${{ matrix.format }}
          path: .build/package/
          include-hidden-files: true
          if-no-files-found: error
