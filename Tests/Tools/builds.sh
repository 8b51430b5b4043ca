# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# The Swift builds of the demo, the tests, the benchmarks and the packages. Sourced by lib.sh. A function that builds
# takes the options of `swift build`. Building the same directory with other flags would recompile everything.

# swiftpm COMMAND...: runs a SwiftPM command without the variables that differ between test scripts. SwiftPM caches
# manifests by the whole environment, and would compile all of them again for each caller.
swiftpm() {
  local name unset_options=()
  for name in "${!HOLDFAST_@}" "${!APP_@}" "${!PYTHON@}" TEST_PACKAGE PORT REDIS_PORT LC_CTYPE PWD OLDPWD SHLVL _; do
    unset_options+=(-u "$name")
  done
  # Huge pages and a larger cache of freed blocks save the compiler about 7% of its CPU time.
  env "${unset_options[@]}" GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=4096 "$@"
}

# precompile_headers DIRECTORY LEVEL: sets $header_flags to the options that use a precompiled C++ library.
# BoringSSL has hundreds of files, and each spends half its compile time on these headers.
precompile_headers() {
  local clang header precompiled
  header_flags=()
  clang=$(dirname "$(readlink -f "$(command -v swift)")")/clang
  # Only the compiler that wrote the file can read it.
  [ -x "$clang" ] && [ -z "${CC:-}${CXX:-}" ] || return 0
  local compile=("$clang" -std=c++17 -fblocks -fPIC "$2")
  header=$1/standard-library.h precompiled=$1/standard-library.pch
  # An upgrade of the compiler or the system's headers invalidates it.
  if ! "${compile[@]}" -include-pch "$precompiled" -fmodules-validate-system-headers -fsyntax-only -x c++ /dev/null \
    2>/dev/null; then
    mkdir -p "$1"
    printf '#include <%s>\n' algorithm array atomic iterator memory optional string_view utility >"$header"
    "${compile[@]}" -fpch-instantiate-templates -x c++-header "$header" -o "$precompiled" || return 0
  fi
  header_flags=(-Xcxx -include-pch -Xcxx "$precompiled")
}

# Omits debug information and the compiler's checks of its own output.
quick_build() {
  local mode=(-Xswiftc -driver-batch-size-limit -Xswiftc 100)
  # Compiling each module in one job takes a quarter less CPU time, but any edit then recompiles the whole module.
  [ "${CI:-}" != true ] || mode=(
    -Xswiftc -whole-module-optimization -Xswiftc -no-emit-module-separately-wmo -Xswiftc -disable-batch-mode
    -Xswiftc -num-threads -Xswiftc 2
  )
  swiftpm swift build -debug-info-format none --disable-index-store "${mode[@]}" \
    -Xswiftc -Xfrontend -Xswiftc -sil-verify-none -Xswiftc -Xfrontend -Xswiftc -disable-llvm-verify "$@"
}

# Builds an app that uses the Swift client. These apps share a directory, so that their dependencies are compiled only
# once. SwiftPM would otherwise reuse the build plan of whichever app it has built last.
client_app_builds=${project:?}/.build-drivers/swift
client_app_build() { quick_build --scratch-path "$client_app_builds" --disable-build-manifest-caching "$@"; }

# The build that the demo and the tests share. It indexes Swift sources, because SwiftPM discovers tests that way.
debug_build() {
  local products header_flags
  # This takes longer to compile, and saves more than that in a run of all the simulators.
  [ "${CI:-}" != true ] || local -x BUILD_OPTIMIZED_TARGETS='Failover Proxy ProxyTestKit RESP Scenarios Simulators'
  products=$(swiftpm swift build --show-bin-path) || return
  precompile_headers "${project:?}/.build" -O0
  quick_build "${header_flags[@]}" -Xswiftc -index-ignore-system-modules \
    -Xswiftc -index-store-path -Xswiftc "$products/index/store" "$@"
}

# The build that the packages and the benchmarks share, in $optimized_products. The separate directory has its own lock,
# so this can run beside the debug build. The packages would strip debug information, so it generates none.
optimized_products=$project/.build-optimized/release
optimized_build() {
  local header_flags directory=${optimized_products%/*}
  precompile_headers "$directory" -O2
  swiftpm "${release_build[@]:?}" --package-path "$project" --scratch-path "$directory" -debug-info-format none \
    "${header_flags[@]}" "$@"
}
