# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs named steps, keeps their logs, and prints a summary with timings. Sourced by Tests/run and .ci/run, after lib.sh.

# Begins a run whose logs go to .build/test-logs/NAME.
start_steps() {
  step_logs=.build/test-logs/$1
  step_results=() step_failures=() steps_passed=0 steps_skipped=0
  rm -rf "$step_logs"
  mkdir -p "$step_logs"
}

# Drops the lines about tests that started, passed or were skipped, and the fuzzers' statistics. The log keeps them.
condense() {
  # The arguments of a test case may span several lines.
  LC_ALL=C sed -u '/^◇ Test case /{ :more; /started\.$/!{ N; b more }; d }' \
    | LC_ALL=C grep --line-buffered -avP \
      '^(TIME |◇ |➜ |↳ (Testing Library|Target Platform)|✔ (?!Test run with)|[\w ()]+ reached: )'
}

# step NAME COMMAND...: runs the command and records its result. Exit status 77 means that it cannot run here.
step() {
  local name=$1 log=$step_logs/$1.log began=$SECONDS status result
  shift
  say "$name"
  : >"$log"
  # The command writes to a file, because a process that it leaves behind would hold a pipe open forever.
  {
    echo "$BASHPID"
    "$@" >>"$log" 2>&1
  } | {
    read -r pid
    tail -n +1 -s 0.1 -f --pid="$pid" "$log" | condense
  }
  status=${PIPESTATUS[0]}
  if [ "$status" -eq 0 ]; then
    result=passed
    steps_passed=$((steps_passed + 1))
  elif [ "$status" -eq 77 ] && [ "${CI:-}" != true ]; then
    result=SKIPPED
    steps_skipped=$((steps_skipped + 1))
  else
    result=FAILED
    step_failures+=("$name")
  fi
  step_results+=("$(printf '%-16s %-8s %5d s' "$name" "$result" $((SECONDS - began)))")
  [ "$result" != FAILED ]
}

# Prints "SECONDS NAME" for each Swift test in a log. Fault tests print their own time, without the wait for a slot.
test_times() {
  if grep -aq '^TIME ' "$1"; then
    sed -n 's/^TIME \([0-9.]*\) s /\1 /p' "$1"
  else
    sed -nE '/^(✔|✘) Test run /d; s/^(✔|✘) Test (.*) (passed|failed) after ([0-9.]+) seconds.*/\4 \2/p' "$1"
  fi
}

print_slowest_tests() {
  local log slowest
  slowest=$(
    for log in "$step_logs"/*.log; do
      test_times "$log" | sed "s/ / $(basename "$log" .log): /"
    done | LC_ALL=C sort -rn | LC_ALL=C awk 'NR <= 10 { seconds = $1; $1 = ""; printf "%7.1f s%s\n", seconds, $0 }'
  )
  [ -n "$slowest" ] || return 0
  say "Slowest tests"
  echo "$slowest"
}

# Repeats the failures at the end of the output, prints the summary, and exits.
finish_steps() {
  local name
  {
    print_slowest_tests
    for name in "${step_failures[@]}"; do
      say "Failures in $step_logs/$name.log"
      { grep -aE '^(== )?(FAIL|SKIPPED)|\bFAILED|✘|(^|: )error: ' "$step_logs/$name.log" \
        || tail -n 10 "$step_logs/$name.log"; } | tail -n 40 | cut -c 1-1000
    done
    say "Summary"
    printf '%s\n' "${step_results[@]}"
    printf '%-25s %5d s\n' total "$SECONDS"
    echo "Steps: $steps_passed passed, ${#step_failures[@]} failed, $steps_skipped skipped"
  } | tee "$step_logs/summary"
  exit $((${#step_failures[@]} > 0))
}
