# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Exports HOLDFAST_DAEMON for a test of the package, or exits with 2. Sourced after Tests/Tools/lib.sh.
[ -n "${HOLDFAST_DAEMON:-}" ] || [ ! -x "${project:?}/.build/release/holdfastd" ] \
  || export HOLDFAST_DAEMON=$project/.build/release/holdfastd
# shellcheck source=Tests/Integration/Drivers/daemon.sh
. "$project/Tests/Integration/Drivers/daemon.sh"

# Only the release build links Swift's libraries statically. Another build would hide the optimizer's faults.
if [[ $(ldd "$HOLDFAST_DAEMON" "${HOLDFAST_DAEMON%d}") == *libswiftCore* ]]; then
  say "FAIL  $HOLDFAST_DAEMON is not a release build. Run systemd/build, and unset HOLDFAST_DAEMON." >&2
  exit 2
fi

# copy_package DIRECTORY: provides TEST_PACKAGE, which Tests/run sets, or else packages HOLDFAST_DAEMON.
copy_package() {
  if [ -n "${TEST_PACKAGE:-}" ]; then
    install -D -m 644 -t "$1" "$TEST_PACKAGE"
  else
    DPKG_DEB_COMPRESSOR_TYPE=none BUILD_DIR=$(dirname "$HOLDFAST_DAEMON") "$project/systemd/package" "$1" >/dev/null
  fi
}
