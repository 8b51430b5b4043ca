# SPDX-License-Identifier: Apache-2.0
name: Packages

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      commit: ${{ steps.commit.outputs.commit }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag matches the version
        run: |
          systemd/set-version --check
          if [ "$GITHUB_REF_NAME" != "v$(systemd/version)" ]; then
            echo "The tag $GITHUB_REF_NAME does not match the version in Sources/Base/Wording/Version.swift." >&2
            exit 1
          fi
      # The build containers may lack git.
      - name: Find the commit
        id: commit
        run: echo "commit=$(git rev-parse --short=12 HEAD)" >>"$GITHUB_OUTPUT"

  packages:
    name: ${{ matrix.format }}
    needs: version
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
            prepare: dnf install -y rpm-build openssl-devel systemd-devel libyaml-devel zlib-devel pkgconf-pkg-config
            script: systemd/package-rpm
          - format: drivers
            image: debian:bookworm
            prepare: apt-get -q update && apt-get -q install -y --no-install-recommends ca-certificates
            script: systemd/package-drivers
    container: ${{ matrix.image }}
    env:
      BUILD_COMMIT: ${{ needs.version.outputs.commit }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Prepare the system
        run: ${{ matrix.prepare }}
      - name: Build
        run: ${{ matrix.script }} .build/package
      - uses: actions/upload-artifact@v4
        with:
          name: part-${{ matrix.format }}
          path: .build/package/
          include-hidden-files: true
          if-no-files-found: error

  image:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      BUILD_COMMIT: ${{ needs.version.outputs.commit }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Build
        run: systemd/package-image .build/package
      - name: Check the image's version
        run: docker run --rm "holdfast:$(systemd/version)" --version | grep -F "$(systemd/version) (commit $BUILD_COMMIT)"
      - uses: actions/upload-artifact@v4
        with:
          name: part-image
          path: .build/package/
          include-hidden-files: true
          if-no-files-found: error

  release:
    needs: [packages, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          pattern: part-*
          merge-multiple: true
          path: .build/package
      - name: Write the checksums
        run: systemd/checksums .build/package
      - uses: actions/upload-artifact@v4
        with:
          name: holdfast-${{ github.ref_name }}
          path: .build/package/
          include-hidden-files: true
          if-no-files-found: error
          overwrite: true
      # A new release stays a draft until all files are attached. The job can be run again after a failure.
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          tag=$GITHUB_REF_NAME
          tree=$GITHUB_SERVER_URL/$GH_REPO/blob/$tag
          if ! gh release view "$tag" >/dev/null; then
            gh release create "$tag" --draft --verify-tag --title "Holdfast ${tag#v}" --notes \
              "See the [changelog]($tree/.github/CHANGELOG.md) and the [upgrade procedure]($tree/Sources/Documentation/upgrading.md)."
          fi
          gh release upload "$tag" --clobber .build/package/*
          gh release edit "$tag" --draft=false
