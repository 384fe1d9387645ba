# shellcheck shell=bash disable=SC2154 # scripts/test sets the variables
# Runs Go tests within a part of scripts/test, and records their results.

# run_tests FOLDER ARG... runs go test in a folder, and writes its events to the file $results/events.
# The time limit is long, because no test may depend on the speed of the machine. go test does not
# run go vet, because the part "checks" runs it on everything.
run_tests() {
  local folder=$1 status=0
  shift
  : >"$results/events"
  (cd "$folder" && "$gotestsum" --format pkgname --format-hide-empty-pkg --hide-summary skipped --jsonfile "$results/events" \
    -- -vet=off -timeout 40m "$@") || status=1
  tests_that pass >>"$results/passed"
  tests_that fail >>"$results/failed"
  tests_that fail | head -n 10 | while read -r package test; do
    echo "$package $test"
    messages_of "$package" "$test" | tail -n 8 | sed 's/^/    /'
  done >>"$work/failures"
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

# race_level prints the GOAMD64 for the race detector. Go has a faster detector for processors of level v3.
race_level() {
  case $(ld.so --help 2>/dev/null) in
  *"x86-64-v3 (supported"*) echo v3 ;;
  *) go env GOAMD64 ;;
  esac
}

# race_test PACKAGE... runs tests with the race detector. Some tests skip themselves or some of their cases
# with it, for example if they count allocations (see internal/testkit/race). These run again without it.
race_test() {
  local status=0 packages tests
  if [ "$(go env CGO_ENABLED)" != 1 ]; then
    not_tested "data races" "the race detector needs a C compiler" || status=1
    go_test . "$@" || status=1
    return "$status"
  fi
  # Without inlining, the code compiles in half of the time. Beside the detector's own work, the calls hardly count.
  GOAMD64=$(race_level) run_tests . -race "${without_inlining[@]}" "$@" || status=1
  mapfile -t packages < <(tests_that skip | cut -d' ' -f1 | sort -u)
  tests=$(tests_that skip | cut -d' ' -f2 | cut -d/ -f1 | sort -u | paste -sd'|')
  [ -z "$tests" ] || go_test . -run "^($tests)\$" "${packages[@]}" || status=1
  return "$status"
}
