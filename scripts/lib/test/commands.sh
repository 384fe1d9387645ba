# shellcheck shell=bash disable=SC2154,SC2034 # the files of scripts/test share their variables
# What each part of scripts/test runs.

# The next three lists name tests in the packages "." and "cluster" of compat-tests.
smoke_tests='TestSarama|TestFranz|TestKcat|TestJava4|TestTransactions'
limit_tests='TestOrderedQueueWithManyKeys|TestThrottleTimes|TestThrottledMove|TestControllerKilled|TestEmbeddedRestart'
limit_tests+='|TestFaults|TestGroups|TestVersion2Transactions' # they limit the time of each fail-over
# Only scripts/torture runs these. It also has further tests of mirrors, tiers and mixed clusters.
torture_tests='TestRecordLogins|TestEveryLogin|TestOlderKafka|TestFalseAlarms|TestEvictionSetups|TestSmallestMemory'

takeover_tests='TestTakeOver|TestZnodes'

# The unit tests of some packages mostly wait. With one package for each core, the cores would be idle.
packages_at_a_time=$((2 * $(nproc)))

# exactly NAMES turns A|B into a pattern that matches only these whole names.
exactly() { echo "^${1//|/\$|^}\$"; }

# tests_of_other_parts prints a pattern for the tests that the parts "clients" and "cluster" leave out.
tests_of_other_parts() {
  local names=$torture_tests
  ! wanted limits || names+="|$limit_tests"
  ! "$has_smoke" || names+="|$smoke_tests"
  exactly "$names"
}

get_tools() {
  local status=0 what tools=(kafka clients-4 kcat)
  if need_all_tools; then
    tools+=(kafka-4.3 kafka-4.4 kafka-tests streams-4.3 tiered-plugin seaweedfs python half-java half-python sqlite openssl
      curl ip kerberos prometheus chromium helm kubernetes-api debian systemd previous-release previous-chart)
  fi
  go -C compat-tests mod download || status=1
  for what in "${tools[@]}"; do
    "$scripts/fetch" "$what" >/dev/null 2>"$results/said" && continue
    if [ $? -eq "$unavailable" ]; then
      not_tested "all that needs $what" "$(tail -n 1 "$results/said")" && continue
    fi
    cat "$results/said"
    status=1
  done
  return "$status"
}

compat() { GOFLAGS=$compat_flags go_test compat-tests -count=1 "$@"; }

unit_tests_with_race() {
  local without_race with_race
  if ! has_race_detector; then
    report_no_race_detector
    return
  fi
  mapfile -t without_race < <(sed -n 's|^[^#]|./&|p' "$scripts/lib/test/without-race.txt")
  mapfile -t with_race < <(go list -e ./... | grep -vxFf <(go list -e "${without_race[@]}"))
  race_test -p "$packages_at_a_time" "${with_race[@]}"
}

# zkmeta_tests runs the unit tests that use ZOOKEEPER_CONNECT if it is set.
zkmeta_tests() {
  local status=0 clients repeat_with="ZOOKEEPER_CONNECT=HOST:PORT "
  mapfile -t clients < <(go list -e ./zkmeta/... | grep -vE '/(zkserver|zkproto)$')
  race_test_if_possible -count=1 "${clients[@]}" || status=1
  # The other tests of the embedded server never use ZOOKEEPER_CONNECT, so the unit tests have run them.
  race_test_if_possible -count=1 -run 'TestContract|TestResponses|TestRandomRequests' ./zkmeta/zkserver || status=1
  return "$status"
}

zookeeper_tests() {
  local status=0
  if [ -n "${ZOOKEEPER_CONNECT:-}" ]; then
    zkmeta_tests || status=1
  else
    not_tested "zkmeta on an Apache ZooKeeper" "this machine cannot get one" || status=1
  fi
  compat -run TestZooKeeper . || status=1
  return "$status"
}

# kafka_tests runs one class of Kafka's own tests. They mostly wait, so several run at a time. A known
# failure counts as passed if it fails in the known way.
kafka_tests() {
  local status=0
  KAFKA_TESTS_REPORT=$work/kafka-tests compat -parallel 4 -run 'Test/^ShareConsumerTest$' ./kafkatests || status=1
  [ ! -e "$work/kafka-tests" ] || cat "$work/kafka-tests"
  return "$status"
}

# clients_part includes the part "takeover" if that is wanted too. In one process, their Kafka brokers share JVMs.
clients_part() {
  local others
  others="TestZooKeeper|TestCrash|TestFullDisk|TestTenThousand|$(tests_of_other_parts)"
  if wanted takeover && claim takeover; then
    counts_for=2 part "clients, take-over, znodes" compat -parallel 4 -skip "$others" .
  else
    part "clients" compat -parallel 4 -skip "$others|$takeover_tests" .
  fi
}

# unit_tests_alone COMMAND... runs the unit tests that have a limit on real time or memory, one at a time. They have the build
# tag "alone", so that "go test ./..." leaves them out.
unit_tests_alone() {
  local packages repeat_with="GOFLAGS=-tags=alone "
  mapfile -t packages < <(grep -rlx --include='*_test.go' '//go:build alone' . | xargs dirname | sort -u)
  "$@" -count=1 -p 1 -tags alone -run '^TestAlone' "${packages[@]}"
}

# smoke_part is the only part of the gate that runs alone, so it also has the unit tests with limits.
smoke_part() {
  local status=0
  unit_tests_alone go_test . || status=1
  compat -run "$(exactly "$smoke_tests")" . ./cluster || status=1
  return "$status"
}

# tests_with_limits runs one test at a time.
tests_with_limits() {
  local status=0
  if has_race_detector; then
    unit_tests_alone race_test || status=1
  else
    report_no_race_detector || status=1
  fi
  compat -p 1 -parallel 1 -run "$(exactly "$limit_tests")" . ./cluster || status=1
  return "$status"
}

crash_tests() {
  local status=0
  compat -run 'TestCrash|TestFullDisk' . || status=1
  compat -parallel 4 ./restore || status=1
  return "$status"
}

# stress_tests leaves out the tests that must run alone, and those that need a setup of scripts/torture. Kafka's own
# tests are one function for hours of cases. The limit leaves a quarter of a minute for the tools and for ZooKeeper.
stress_tests() {
  local skip
  if [ -z "${STRESS_TESTS:-}" ] && ! git rev-parse --quiet --verify HEAD >/dev/null; then
    not_tested "the stress of changed tests" "this needs git, and a clone that it can read"
    return
  fi
  skip="^compat-tests(/cluster)? ($limit_tests|$torture_tests|TestTransactions|TestTenThousandPartitions)\$|^compat-tests/hostile "
  skip+="|^compat-tests/[a-z]+ (TestKubernetes|TestPodman)|^compat-tests/kafkatests TestKafka\$|^compat-tests/programs "
  export GOFLAGS=$compat_flags
  go -C compat-tests build -o "$work/stress" ./stress || return
  "$work/stress" -skip "$skip" -passes "$results/passed" -limit 165s >>"$work/failures"
}

# run PART runs a part of the command line, if it is wanted and no other sequence has begun it.
run() {
  wanted "$1" || return 0
  claim "$1" || return 0
  local part_command="scripts/test $1"
  # Unit tests and linters make much garbage. The other parts keep the default, because they check the memory of brokers.
  case $1 in unit-* | checks) local -x GOGC=400 ;; esac
  case $1 in
  unit-plain) part "unit tests" go_test . -p "$packages_at_a_time" -timeout 10m ./... ;;
  unit-race) part "unit tests, -race" unit_tests_with_race ;;
  smoke) part "smoke tests" smoke_part ;;
  checks) part "checks" checks ;;
  zookeeper) part "on Apache ZooKeeper" zookeeper_tests ;;
  clients) clients_part ;;
  boards) part "boards of metrics" compat ./boards ;;
  replies) part "responses as Kafka's" compat ./differential ./kafkacommands ;;
  kafka-tests) part "Kafka's ShareConsumerTest" kafka_tests ;;
  takeover) part "take-over, znodes" compat -parallel 3 -run "$takeover_tests" . ;;
  crash) part "crashes, restores" crash_tests ;;
  cluster)
    part "cluster of three" compat -parallel 2 \
      -skip "TestMixed|TestReplacement|TestPowerLossUnderKafka|TestTiered|TestMirror|$(tests_of_other_parts)" ./cluster
    ;;
  mixed)
    part "beside Kafka" compat \
      -run 'TestMixed$/Kafka|TestMixed(LastReplica|Gaps|Damage|EligibleReplicas|LargeCluster)|TestReplacement|TestPowerLossUnderKafka' ./cluster
    ;;
  tiered) part "tiered storage" compat -parallel 3 -run TestTiered -skip TestTieredReplacement ./cluster ;;
  mirror)
    part "mirrors" compat -parallel 3 \
      -run 'TestMirror(Faults|ChecksFind)|TestMirrorSources/Kafka-4.3|TestMirror(LostTail|Tiered|SharedPrefix)/Gracchus' ./cluster
    ;;
  hostile) part "hostile input" compat ./hostile ;;
  limits) part "limits of time and memory" tests_with_limits ;;
  browser) part "console in a browser" compat ./browser ;;
  manual) part "manual" compat -parallel 6 -skip TestKubernetes ./manual ;;
  chart) part "Helm chart" compat -skip TestKubernetes ./kubernetes ;;
  many) part "10,000 partitions" compat -run TestTenThousand . ;;
  packages) part "packages, image" compat -skip TestPodman ./packages ;;
  bench) part "benchmark, scripts" compat ./bench/... ./harness ./load ./scripts ./streamsapp ./stress ;;
  stress)
    part_command="${STRESS_TESTS:+STRESS_TESTS=${STRESS_TESTS@Q} }${STRESS_RUNS:+STRESS_RUNS=${STRESS_RUNS@Q} }$part_command"
    part "stress" stress_tests
    ;;
  *) false ;;
  esac
}

# run_all NICENESS PART... runs parts one after the other. It lowers the priority of its shell by NICENESS.
run_all() {
  local shell=$BASHPID status=0 name
  end_on_interrupt
  renice "$(($(nice) + $1))" -p "$shell" >/dev/null 2>&1
  for name in "${@:2}"; do
    run "$name" || status=1
  done
  return "$status"
}
