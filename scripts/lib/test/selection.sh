# shellcheck shell=bash disable=SC2034 # scripts/test uses the variables
# The names of the parts of scripts/test, their order, and which of them a command line selects.

# Three sequences of parts run side by side, with falling priorities. The first has loads, which need the processor at once.
# The second mostly waits. The third needs only Go, and uses the time that is left. The first two then share the other parts,
# of which the long ones come first. The sequence that ends first runs the checks.
# The part "bench" waits for most of its time, so it runs beside the sequences.
load_parts=(cluster mixed tiered mirror)
waiting_parts=(replies zookeeper manual boards kafka-tests)
computing_parts=(unit-plain unit-race)
other_parts=(clients takeover packages crash browser chart checks)
# These parts have limits on real time or memory. They run last and one at a time, with nothing beside them.
alone_parts=(smoke limits many hostile)

gate_parts=(unit-plain smoke)
all_parts=("${load_parts[@]}" "${waiting_parts[@]}" "${computing_parts[@]}" "${other_parts[@]}" "${alone_parts[@]}" bench)

is_among() { [[ " ${*:2} " == *" $1 "* ]]; } # WORD WORD...

wanted() { is_among "$1" "${parts[@]}"; }

want() { # PART...
  local name
  for name; do
    wanted "$name" || parts+=("$name")
  done
}

# select_parts ARG... sets the array "parts". It sets has_smoke if the other parts should not repeat the smoke tests.
select_parts() {
  local argument name
  parts=()
  has_smoke=false
  [ $# -gt 0 ] || want "${gate_parts[@]}"
  for argument; do
    case $argument in
    help | -h | --help)
      usage
      exit 0
      ;;
    all) want "${all_parts[@]}" ;;
    rest)
      has_smoke=true
      for name in "${all_parts[@]}"; do
        is_among "$name" "${gate_parts[@]}" || want "$name"
      done
      ;;
    unit) want "${computing_parts[@]}" ;;
    *)
      if [[ $argument == *" "* ]] || ! is_among "$argument" "${all_parts[@]}" stress; then
        echo "${0##*/}: there is no part \"$argument\"" >&2
        usage
        exit 2
      fi
      want "$argument"
      ;;
    esac
  done
  ! wanted smoke || has_smoke=true
}

# wants_more_than PART... succeeds if another part is selected.
wants_more_than() {
  local name
  for name in "${parts[@]}"; do
    is_among "$name" "$@" || return 0
  done
  return 1
}

need_clients() { wants_more_than checks "${computing_parts[@]}"; }

# need_all_tools fails if the tools of the smoke tests are enough. The tests of "stress" fetch their own tools.
need_all_tools() { wants_more_than checks "${computing_parts[@]}" smoke stress; }

say_what_the_gate_leaves_out() {
  cat <<'END'

This was the gate. It leaves out the linters, the race detector, and most tests with real processes: more clients,
Kafka beside Gracchus, clusters under faults, tiered storage, mirrors, hostile input, the console, the manual, the Helm chart,
packages and the benchmark. "scripts/test all" runs everything, and "scripts/test rest" only what was left out.
END
}
