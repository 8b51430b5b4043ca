# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Runs named steps, keeps their logs, and prints a summary with timings. Sourced by Tests/run and .ci/run, after lib.sh.

# Begins a run whose logs go to .build/test-logs/NAME.
start_steps() {
  step_logs=.build/test-logs/$1
  rm -rf "$step_logs"
  mkdir -p "$step_logs"
  touch "$step_logs/results"
  step_queue=()
  declare -gA background_steps=()
}

# Drops the lines about tests that started, passed or were skipped, and the fuzzers' statistics. The log keeps them.
condense() {
  # The arguments of a test case may span several lines.
  LC_ALL=C sed -u '/^◇ Test case /{ :more; /started\.$/!{ N; b more }; d }' \
    | LC_ALL=C grep --line-buffered -avP \
      '^(TIME |◇ |➜ |↳ (Testing Library|Target Platform)|✔ (?!Test run with)|[\w ()]+ reached: )'
}

# Prints the Swift tests and suites that these logs report as skipped.
skipped_tests() { LC_ALL=C sed -nE 's/^➜ ((Test|Suite) .* skipped[.:].*)/\1/p' "$@"; }

# A skip is expected if its reason names the tier or suite that runs the test, as the traits in TestSupport do.
unexpected_skips() { skipped_tests "$1" | grep -av ' skipped: "runs in the '; }

# step NAME COMMAND...: runs the command and records its result. Exit status 77 means that it cannot run here.
step() {
  local name=$1 log=$step_logs/$1.log began=$SECONDS status result cpu skips
  shift
  say "$name"
  : >"$log"
  # The command writes to a file, because a process that it leaves behind would hold a pipe open forever.
  {
    echo "$BASHPID"
    ("$@") >>"$log" 2>&1
    status=$?
    LC_ALL=C times >"$log.times"
    exit $status
  } | {
    read -r pid
    tail -n +1 -s 0.1 -f --pid="$pid" "$log" | condense
  }
  status=${PIPESTATUS[0]}
  if [ "${CI:-}" = true ] && skips=$(unexpected_skips "$log"); then
    awk '{ print "FAIL  unexpected skip: " $0 }' <<<"$skips" | tee -a "$log"
    result=FAILED
  elif [ "$status" -eq 0 ]; then
    result=passed
  elif [ "$status" -eq 77 ] && [ "${CI:-}" != true ]; then
    result=SKIPPED
  else
    result=FAILED
  fi
  cpu=$(awk -F '[ms ]+' '{ sum += 60 * ($1 + $3) + $2 + $4 } END { print int(sum) }' "$log.times")
  rm -f "$log.times"
  printf '%-20s %-8s %5d s %5d s CPU\n' "$name" "$result" $((SECONDS - began)) "$cpu" >>"$step_logs/results"
  [ "$result" != FAILED ]
}

# enqueue NAME PROGRAM...: adds a step that mostly waits for timers, and can share the machine with other such steps.
enqueue() { step_queue+=("$(printf '%q ' "$@")"); }

# Runs the enqueued steps in order, HOLDFAST_STEP_JOBS at a time. Each prints its output when it ends.
run_queue() {
  local entries=("${step_queue[@]}")
  step_queue=()
  case ${#entries[@]} in
    0) ;;
    1) eval "step ${entries[0]}" ;;
    *)
      say "Running concurrently: ${entries[*]%% *}"
      # Unlike the shell's background jobs, the children of xargs do not ignore Ctrl-C.
      # shellcheck disable=SC2016
      printf '%s\0' "${entries[@]}" | xargs -0 -n 1 -P "${HOLDFAST_STEP_JOBS:-2}" bash -c \
        '. "$0/lib.sh" && . "$0/steps.sh" && step_logs=$1 && eval "queued_step $2"' "${project:?}/Tests/Tools" "$step_logs" \
        || printf '%-20s FAILED\n' queue | tee -a "$step_logs/results" >"$step_logs/queue.log"
      ;;
  esac
}

queued_step() {
  step "$@" >"$step_logs/$1.output"
  flock "$step_logs" cat "$step_logs/$1.output"
  rm "$step_logs/$1.output"
}

# background NAME PROGRAM...: starts a step that has no deadline, and gets only the CPU time that all others leave.
# Linux may share the CPU equally between sessions, whatever their processes' priority, so both are lowered.
background() {
  # shellcheck disable=SC2016
  setsid -w bash -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; chrt --idle --pid 0 $$
    . "$0/lib.sh" && . "$0/steps.sh" && step_logs=$1 && step "${@:2}"' \
    "${project:?}/Tests/Tools" "$step_logs" "$@" >"$step_logs/$1.output" 2>&1 </dev/null &
  background_steps[$1]=$!
  trap 'kill -- "${background_steps[@]/#/-}" 2>/dev/null' EXIT
}

# await NAME: waits for a background step, prints its output and returns its result.
await() {
  local status=0
  wait "${background_steps[$1]}" || status=1
  unset "background_steps[$1]"
  cat "$step_logs/$1.output"
  rm "$step_logs/$1.output"
  if ! grep -q "^$1 " "$step_logs/results"; then
    printf '%-20s FAILED\n' "$1" | tee -a "$step_logs/results" >>"$step_logs/$1.log"
  fi
  return $status
}

# Prints the names of the steps with this result.
steps_with() { awk -v result="$1" '$2 == result { print $1 }' "$step_logs/results"; }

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
  local name skips failures
  mapfile -t failures < <(steps_with FAILED)
  skips=$(skipped_tests "$step_logs"/*.log | sort -u)
  {
    print_slowest_tests
    [ -z "$skips" ] || say "Skipped Swift tests"$'\n'"$skips"
    for name in "${failures[@]}"; do
      say "Failures in $step_logs/$name.log"
      { grep -aE '^(== )?(FAIL|SKIPPED)|\bFAILED|✘|(^|: )error: ' "$step_logs/$name.log" \
        || tail -n 10 "$step_logs/$name.log"; } | tail -n 40 | cut -c 1-1000
    done
    say "Summary"
    cat "$step_logs/results"
    printf '%-29s %5d s\n' total "$SECONDS"
    echo "Steps: $(steps_with passed | wc -l) passed, ${#failures[@]} failed, $(steps_with SKIPPED | wc -l) skipped"
  } | tee "$step_logs/summary"
  exit $((${#failures[@]} > 0))
}
