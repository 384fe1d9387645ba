# shellcheck shell=bash disable=SC2154 # scripts/test sets the variables
# Runs the parts of scripts/test side by side, and sums up their results.
#
# Each part has a folder, $results. The files "passed", "failed" and "not-tested" there have a line for each test.

# in_background COMMAND... starts a command in a process group of its own. Without job control, bash would
# make it ignore SIGINT, and the tests that send this signal would fail.
in_background() {
  set -m
  "$@" </dev/null &
  set +m
}

end_background() {
  local group
  for group in $(jobs -pr); do
    kill -- "-$group" 2>/dev/null
  done
  wait
}

# wait_for PID... fails if one of the processes fails. Exit codes also work when a full disk loses the results.
wait_for() {
  local pid status=0
  for pid; do
    wait "$pid" || status=1
  done
  return "$status"
}

# claim NAME succeeds for only one of the processes that call it with this name. After another error, such as
# a full disk, it succeeds too, so that no part is left out.
claim() { mkdir "$work/claimed-$1" 2>/dev/null || [ ! -d "$work/claimed-$1" ]; }

# part NAME COMMAND... runs a command. At its end, it prints the output in one piece, the result and the times.
# A part without Go tests counts as one test. A part whose process is killed counts as failed.
part() { (run_part "$@"); } # "times" counts anew in a subshell

run_part() {
  local name=$1 begin=$SECONDS outcome=ok results
  results=$work/parts/$(date +%s%N)-$BASHPID
  shift
  mkdir -p "$results"
  touch "$results"/{passed,failed,not-tested}
  echo "$name" >"$results/unfinished"
  echo "-- $name: started"
  "$@" >"$results/output" 2>&1 || outcome=FAILED
  if [ "$outcome" = FAILED ]; then
    [ -s "$results/failed" ] || echo "$name" >"$results/failed"
  elif [ -s "$results/not-tested" ]; then
    outcome="ok, $(wc -l <"$results/not-tested") NOT TESTED"
  else
    [ -s "$results/passed" ] || echo "$name" >"$results/passed"
  fi
  times >"$results/times"
  printf '%-28s %-20s %5d s, processor %4d s\n' "$name" "$outcome" "$((SECONDS - begin))" "$(processor_seconds "$results/times")" >"$results/row"
  rm "$results/unfinished"
  { printf '\n== %s\n' "$name" && cat "$results/output" "$results/row" && echo; } >"$results/report"
  flock "$work/parts" cat "$results/report"
  [ "$outcome" != FAILED ]
}

# processor_seconds FILE adds up the output of "times", such as 1m2.5s.
processor_seconds() {
  tr ',ms' '.  ' <"$1" | awk '{ sum += ($1 + $3) * 60 + $2 + $4 } END { printf "%d", sum }'
}

# not_tested WHAT REASON reports tests that this machine cannot run. With CI=true it fails.
not_tested() {
  printf '%s\t%s\n' "$2" "$1" >>"$results/not-tested"
  [ "${CI:-}" = true ] || return 0
  echo "CI=true forbids leaving out $1: $2"
  return 1
}

# sum_up prints the results of all parts. It succeeds if all that ran has passed.
sum_up() {
  local passed failed left_out
  [ ! -s "$work/failures" ] || printf '\n== the last messages of the failed tests\n%s\n' "$(<"$work/failures")"
  left_out=$(cat "$work"/parts/*/not-tested | wc -l)
  if [ "$left_out" -gt 0 ]; then
    printf '\n== NOT TESTED\n'
    sort "$work"/parts/*/not-tested | awk -F'\t' '$1 != reason { print reason = $1 } { print "    " $2 }'
  fi
  printf '\n'
  cat "$work"/parts/*/row
  sed 's/$/: its process was killed/' "$work"/parts/*/unfinished 2>/dev/null
  times >"$work/times"
  printf '%-28s %-20s %5d s, processor %4d s\n' "in all" "" "$SECONDS" "$(processor_seconds "$work/times")"
  [ "$left_out" -eq 0 ] || printf '\n%d NOT TESTED, see above\n' "$left_out"
  passed=$(cat "$work"/parts/*/passed | wc -l)
  failed=$(cat "$work"/parts/*/failed "$work"/parts/*/unfinished 2>/dev/null | wc -l)
  printf '\n%d passed, %d failed\n' "$passed" "$failed"
  [ "$failed" -eq 0 ]
}
