# shellcheck shell=bash disable=SC2154 # scripts/test sets the variables
# Runs Go tests within a part of scripts/test, and records their results.

# run_tests FOLDER ARG... runs go test in a folder, and writes its events to the file $results/events. It shows each
# failure at once. The time limit is long, because no test may depend on the speed of the machine, and the unit tests
# get only the time that other parts leave. go test does not run go vet, because the part "checks" runs it on everything.
run_tests() {
  local folder=$1 status=0 command="go test"
  shift
  [ "$folder" = . ] || command="go -C $folder test"
  [[ " $* " != *" -race "* ]] || command+=" -race"
  # tee writes to its files in their order, so the messages of a test are in the first one before its failure is shown.
  # It outlives a SIGINT and its readers, so that go can clean up.
  go -C "$folder" test -json -vet=off -timeout 80m "$@" |
    tee -i -p "$results/events" >(show_failed_tests "$folder" "$command") |
    "$gotestsum" --format pkgname --format-hide-empty-pkg --hide-summary skipped --raw-command -- cat || status=1
  tests_that pass >>"$results/passed"
  tests_that fail >>"$results/failed"
  return "$status"
}

# tests_that pass|fail|skip lists the package and the name of each test with this result.
tests_that() {
  sed -nE 's#.*"Action":"'"$1"'","Package":"([^"]*)","Test":"(([^"\\]|\\.)*)".*#\1 \2#p' "$results/events"
}

# messages_of PACKAGE TEST prints what a test has logged, without the logs of its processes.
messages_of() {
  grep -F "\"Package\":\"$1\",\"Test\":\"$2\"," "$results/events" |
    sed -nE 's|.*"Output":" +([a-z0-9_]+\.go:[0-9]+: .*)\\n"[,}].*|\1|p' | cut -c1-300
}

# output_of PACKAGE [TEST] prints the output of a test without that of its subtests. Without TEST, it prints all output
# of the package.
output_of() {
  grep -F "\"Package\":\"$1\",${2:+\"Test\":\"$2\",}" "$results/events" | texts
}

# texts reads events, and prints their output.
texts() { unescape "$(sed -nE 's/.*"Output":"(([^"\\]|\\.)*)".*/\1/p' | tr -d '\n')"; }

# unescape TEXT prints the content of a JSON string.
unescape() { printf '%b' "$(sed -E 's/\\(")|(\\.)/\1\2/g' <<<"$1")"; }

# show_failed_tests FOLDER COMMAND reads events, and shows the first ten failures. It passes over a test or a package that
# fails only because of a test that it has shown. The pipeline in run_tests waits for it, because it keeps gotestsum's input open.
show_failed_tests() {
  local folder=$1 command=$2 package test shown=$'\n' count=0
  grep --line-buffered -F '"Action":"fail"' |
    sed -unE 's#.*"Package":"([^"]*)",("Test":"(([^"\\]|\\.)*)")?.*#\1 \3#p' |
    while read -r package test; do
      [[ $count -lt 10 && $shown != *$'\n'"$package ${test:+$test/}"* ]] || continue
      shown+="$package $test"$'\n'
      count=$((count + 1))
      cause_of "$package" "$test" | show_failure "$package${test:+ $test}" "$(repeat_command "$folder" "$command" "$package" "$test")"
    done
}

# cause_of PACKAGE [TEST] prints the beginnings of the last messages, panics and data races. It leaves out most lines,
# because a test may log all that its processes have printed. If the package does not compile, it prints those errors.
cause_of() {
  local build
  output_of "$@" |
    awk '/^ +[a-z0-9_]+\.go:[0-9]+: / { left = 4 }
      /^(panic: |fatal error: |WARNING: DATA RACE)/ { left = 16 }
      /^(---|===) / { left = 0 }
      left-- > 0' | tail -n 32
  build=$(grep -F "\"Package\":\"$1\"," "$results/events" | sed -nE 's/.*"FailedBuild":("[^"]*").*/\1/p')
  [ -z "$build" ] || grep -F "\"ImportPath\":$build," "$results/events" | head -n 20 | texts
}

# repeat_command FOLDER COMMAND PACKAGE [TEST] prints the command that runs a test again, with the seeds that it has logged.
repeat_command() {
  local folder=$1 command=$2 package=$3 test=$4 seeds module pattern
  module=$(sed -n 's/^module //p' "$folder/go.mod")
  if [ -z "$test" ]; then
    echo "${repeat_with:-}$command -count=1 .${package#"$module"}"
    return
  fi
  seeds=$({ messages_of "$package" "${test%%/*}" && messages_of "$package" "$test"; } | grep -oE '\b[A-Z_]+_SEED=[0-9]+' | sort -u | tr '\n' ' ')
  # go test wants a regular expression for each level of subtests.
  pattern=$(unescape "$test" | sed -e 's/[][\\.+*?(){}|^$]/\\&/g' -e 's|/|$/^|g' -e "s/'/'\\\\''/g")
  echo "${repeat_with:-}$seeds$command -count=1 -run '^$pattern\$' .${package#"$module"}"
}

# go_test FOLDER ARG... runs tests, and reports the skipped ones as not tested. A test that leaves out
# only some of its cases logs "NOT TESTED: WHAT".
go_test() {
  local status=0 package test reason
  run_tests "$@" || status=1
  while read -r package test; do
    reason=$(messages_of "$package" "$test" | tail -n 1)
    not_tested "${package##*/} $test" "${reason#*: }" || status=1
  done < <(tests_that skip)
  while read -r package test reason; do
    not_tested "some cases of ${package##*/} $test" "$reason" || status=1
  done < <(sed -nE 's|.*"Package":"([^"]*)","Test":"([^"]*)","Output":" +[a-z0-9_]+\.go:[0-9]+: NOT TESTED: (.*)\\n".*|\1 \2 \3|p' "$results/events" | sort -u)
  if [ -z "$(tests_that pass; tests_that fail; tests_that skip)" ]; then
    echo "no test has run"
    status=1
  fi
  return "$status"
}

# no_inlining_in PATTERN... prints the additions to GOFLAGS that turn inlining off in these packages.
no_inlining_in() {
  local pattern
  for pattern; do
    printf " '-gcflags=%s=%s -l'" "$pattern" "$compiler_flags"
  done
}

# race_level prints the GOAMD64 for the race detector. Go has a faster detector for processors of level v3.
race_level() {
  case $(ld.so --help 2>/dev/null) in
  *"x86-64-v3 (supported"*) echo v3 ;;
  *) go env GOAMD64 ;;
  esac
}

# race_test PACKAGE... runs tests with the race detector. Some tests skip themselves with it, for example if they count
# allocations (see internal/testkit/race). It does not report skipped tests, because the part "unit-plain" runs them.
race_test() {
  # Without inlining, the code compiles in half of the time. Beside the detector's own work, the calls hardly count.
  GOAMD64=$(race_level) run_tests . -race "${without_inlining[@]}" "$@"
}

has_race_detector() { [ "$(go env CGO_ENABLED)" = 1 ]; }

report_no_race_detector() { not_tested "data races" "the race detector needs a C compiler"; }

# race_test_if_possible is for tests that no other part runs. Without the race detector, they run plainly.
race_test_if_possible() {
  if has_race_detector; then
    race_test "$@"
  else
    go_test . "$@" && report_no_race_detector
  fi
}
