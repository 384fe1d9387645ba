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

# end_background ends the process groups. SIGINT comes first, because the go command removes its temporary files only after it.
end_background() {
  local group groups
  groups=$(jobs -pr)
  for group in $groups; do
    kill -INT -- "-$group" 2>/dev/null
  done
  for group in $groups; do
    for _ in {1..50}; do
      kill -0 -- "-$group" 2>/dev/null || continue 2
      sleep 0.1
    done
    kill -- "-$group" 2>/dev/null
  done
  wait
}

# end_on_interrupt lets SIGINT end this shell. Otherwise bash goes on after a command that has handled the signal.
end_on_interrupt() { trap 'exit 130' INT; }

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
# A part without Go tests counts as one test. A part whose process is killed counts as failed. The caller may set
# $part_command to the command that repeats the part, and $counts_for if the command stands for several parts.
part() { (run_part "$@"); } # "times" counts anew in a subshell

run_part() {
  local name=$1 begin=$SECONDS outcome=ok results
  results=$work/parts/$(date +%s%N)-$BASHPID
  shift
  end_on_interrupt
  mkdir -p "$results"
  touch "$results"/{passed,failed,not-tested}
  echo "$name" >"$results/unfinished"
  echo "${counts_for:-1}" >"$results/counts-for"
  show_progress
  "$@" >"$results/output" 2>&1 || outcome=FAILED
  if [ "$outcome" = FAILED ]; then
    [ -s "$results/failed" ] || echo "$name" >"$results/failed"
    [ -e "$results/shown" ] || tail -n 20 "$results/output" | show_failure "$name" "${part_command:-scripts/test}"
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

# show_failure WHAT COMMAND reads the cause of a failure, and adds it to the file that show_news prints. COMMAND repeats it.
show_failure() {
  local cause
  cause=$(sed 's/^ \{0,4\}/    /' | cut -c1-300)
  printf '\nFAILED: %s\n%s\n  Repeat it with: %s\n' "$1" "$cause" "$2" >>"$work/failures"
  touch "$results/shown"
}

# show_news prints each failure at once, and the progress twice a minute, until end_background.
show_news() {
  touch "$work/failures"
  in_background tail -n +1 -f "$work/failures"
  in_background repeat_progress
}

repeat_progress() {
  while sleep 30; do
    show_progress
  done
}

# show_progress prints the parts that run, and how many of $part_count parts are left.
show_progress() {
  local folder name count running='' left=${part_count:-0}
  for folder in "$work"/parts/*; do
    if [ -e "$folder/row" ]; then
      left=$((left - $(<"$folder/counts-for")))
    elif read -r name 2>/dev/null <"$folder/unfinished"; then
      count=$(grep -sc '"Action":"pass","Package":"[^"]*","Test"' "$folder/events") || count=$(wc -l <"$folder/passed")
      [ "$count" -eq 0 ] || name+=" ($count passed)"
      running+="${running:+; }$name"
    fi
  done
  printf -- '-- %d:%02d, %d of %d parts left. Running: %s\n' "$((SECONDS / 60))" "$((SECONDS % 60))" "$left" "${part_count:-0}" "$running"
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
  [ ! -s "$work/failures" ] || printf '\n== all failures\n%s\n' "$(<"$work/failures")"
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
