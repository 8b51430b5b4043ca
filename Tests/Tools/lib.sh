# SPDX-License-Identifier: Apache-2.0
# Shared by Tests/run and config/demo: what this machine needs, and how to get it. Sourced, never run.

# The project's folder, from wherever the script was called.
project=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

say() { printf '%s\n' "== $*"; }

# What the build needs.
build_packages=(libssl-dev libsystemd-dev libyaml-dev pkg-config zlib1g-dev)

# The combined simulator runs the session scripts in Lua.
simulator_packages=(liblua5.1-0-dev)

# And a Redis to talk to. redis-tools holds the server program and starts no service.
base_packages=(redis-tools "${build_packages[@]}")

# Whether the thing that a package stands for is there, installed by whatever means.
have() {
  case $1 in
    redis-tools)
      [ -n "${HOLDFAST_REDIS_SERVER:-}" ] && return
      command -v redis-server || command -v valkey-server || command -v redis-check-rdb \
        || command -v valkey-check-rdb
      ;;
    pkg-config) command -v pkg-config ;;
    openssl) command -v openssl ;;
    iproute2) command -v ip ;;
    nftables) command -v nft ;;
    libssl-dev) pkg-config --exists libcrypto || [ -f /usr/include/openssl/evp.h ] ;;
    libsystemd-dev) pkg-config --exists libsystemd || [ -f /usr/include/systemd/sd-daemon.h ] ;;
    libyaml-dev) pkg-config --exists yaml-0.1 || [ -f /usr/include/yaml.h ] ;;
    zlib1g-dev) pkg-config --exists zlib || [ -f /usr/include/zlib.h ] ;;
    *) [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>&1)" = installed ] ;;
  esac >/dev/null 2>&1
}

# Installs those of the packages that are missing, and says which; ends with 2 where it cannot. Nothing is removed for
# them: a package that conflicts with one that is there stays out.
need_packages() {
  local package missing=() root=()
  for package in "$@"; do have "$package" || missing+=("$package"); done
  [ ${#missing[@]} -eq 0 ] && return
  if ! command -v apt-get >/dev/null; then
    say "Missing: ${missing[*]} (Debian's names). There is no apt-get here: install them and start again." >&2
    exit 2
  fi
  if [ "$(id -u)" -ne 0 ]; then
    if ! command -v sudo >/dev/null; then
      say "Missing: ${missing[*]}. As root: apt-get install --no-install-recommends ${missing[*]}" >&2
      exit 2
    fi
    root=(sudo)
  fi
  say "Installing ${missing[*]}"
  # Somebody else may be installing just now. `apt-get update` does not wait for its own lock.
  if ! { ${root[@]+"${root[@]}"} flock -o /var/lib/apt apt-get -q update \
    && ${root[@]+"${root[@]}"} flock -o /var/lib/apt env DEBIAN_FRONTEND=noninteractive \
      apt-get -q -o DPkg::Lock::Timeout=300 install -y --no-install-recommends --no-remove \
      "${missing[@]}"; } </dev/null; then
    say "Could not install ${missing[*]}; see above." >&2
    exit 2
  fi
}

# Unpacks Debian packages into a folder, where to install them would start services: unpack_packages FOLDER PACKAGE ...
unpack_packages() {
  local folder=$1
  shift
  command -v apt-get >/dev/null || return
  say "Fetching $* into ${folder#"$project"/}; nothing of them is installed"
  mkdir -p "$folder"
  (
    cd "$folder" || exit
    { apt-get -q download "$@" || { apt-get -q update && apt-get -q download "$@"; }; } >/dev/null 2>&1 || exit
    for package in ./*.deb; do dpkg-deb -x "$package" . || exit; done
    rm -f ./*.deb
  )
}

need_swift() {
  command -v swift >/dev/null && return
  say "swift is not in PATH: install Swift 6.2 or later from https://www.swift.org/install/ and start again." >&2
  exit 2
}

# The commit that the executables report; Package.swift reads it. Set it when building outside a git checkout.
if [ -z "${BUILD_COMMIT:-}" ] && [ -e "$project/.git" ]; then
  BUILD_COMMIT=$(git -c safe.directory="$project" -C "$project" rev-parse HEAD 2>/dev/null) || BUILD_COMMIT=
fi
export BUILD_COMMIT

# How the daemon is built to be used. Static: one binary without Swift beside it, and some CPU less per request.
# Exclusivity is checked statically and, in debug builds, by every test; at run time it costs a third of the proxy.
# No path of the machine that builds is left in the programs, and they look for libraries where the system has them.
# They load no plug-ins, so they need no table of their symbols.
release_build=(
  swift build -c release --static-swift-stdlib --disable-local-rpath -Xswiftc -enforce-exclusivity=unchecked
  -Xswiftc -file-prefix-map -Xswiftc "$project=." -Xcc "-ffile-prefix-map=$project=." -Xlinker --no-export-dynamic
)

. "$project/Tests/Tools/builds.sh"

# Runs the Swift tests that `swift build --build-tests` has built, with the --filter and --skip options of `swift test`.
# `swift test` itself locks the build directory, so two of them cannot run at once. Where permitted, the tests get a
# network namespace with only a loopback interface, so that no fault test can reach another host.
swift_tests() {
  local isolated=(unshare -n sh -c 'ip link set lo up && exec "$@"' sh)
  "${isolated[@]}" true 2>/dev/null || isolated=()
  HOLDFAST_SCHEDULED=1 "${isolated[@]}" "$project/.build/debug/holdfastPackageTests.xctest" --testing-library swift-testing "$@"
}
