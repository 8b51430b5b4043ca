#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redis-benchmark -s: it stops at the first error reply or lost connection. See ../drivers.py.
set -uo pipefail
mode=$1 socket=$2 name=$3
command -v redis-benchmark >/dev/null || { echo "apt-get install redis-tools: no redis-benchmark" >&2; exit 77; }

scale=1
[ "${HOLDFAST_LONG:-}" != 1 ] || scale=10

bench() { timeout -k 1 20 redis-benchmark -s "$socket" --dbnum 1 -q "$@" 2>&1; }

# Under load holdfastd is restarted: where redis-benchmark loses a connection then, it may turn round and round for ever.
endless() {
  bench "$@"
  local status=$?
  [ $status -eq 124 ] || return $status
}

# Its lines of progress end with carriage returns.
complaint() { tr '\r' '\n' | grep -v -e '^ *$' -e 'rps=' -e 'requests per second' -e 'WARNING: Could not fetch' | head -3 | tr '\n' ' '; }

session() {
  local found
  echo "version $(redis-benchmark --version | cut -d' ' -f2)"
  for options in "-c 20 -n $((400 * scale)) -P 1" "-c 20 -n $((2000 * scale)) -P 16" "-3 -c 5 -n $((100 * scale))"; do
    # shellcheck disable=SC2086 # These are several words.
    found=$(bench $options -t set,get,incr,hset,mset) || { complaint <<<"$found" >&2; exit 1; }
    found=$(complaint <<<"$found")
    [ -z "$found" ] || { echo "$options: $found" >&2; exit 1; }
  done
}

# One error at most, whatever it says of it.
one() {
  local found status=0
  found=$(endless "$@") || status=$?
  found=$(complaint <<<"$found")
  [ $status -eq 0 ] && [ -z "$found" ] || echo "error $found"
}

loop() {
  while [ ! -e "$1" ] && [ "$SECONDS" -lt 90 ]; do
    one -c 8 -P 2 -n $((200 * scale)) -r 10000 SETEX "loop:$name:__rand_int__" 600 value
    one -c 8 -n $((100 * scale)) -r 10000 GET "loop:$name:__rand_int__"
    echo "rounds 1"
    sleep "$DRIVER_PAUSE_SECONDS"
  done
}

case $mode in
  session) session ;;
  loop) loop "$4" ;;
esac
