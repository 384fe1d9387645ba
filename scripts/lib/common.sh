# shellcheck shell=bash
# Functions and variables that the scripts share. Source this file.

unset CDPATH # with it, cd prints its folder, and may choose another one
scripts=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck disable=SC2034 # used by those who source this
repository=$(dirname "$scripts")
# shellcheck disable=SC2034
cache=${GRACCHUS_CACHE:-$HOME/.cache/gracchus}

# previous_release is the commit from which the tests upgrade, and whose brokers must work beside ours. No other code
# names it: Go's tests get its broker and its chart from scripts/fetch.
# shellcheck disable=SC2034
previous_release=4a4810df

die() {
  echo "${0##*/}: $*" >&2
  exit 1
}

# Exit code if this machine cannot get a tool. Other failures have other codes.
unavailable=3
cannot_be_had() {
  echo "${0##*/}: cannot get $*" >&2
  exit "$unavailable"
}

# usage prints the comment at the top of the script, also after a change of the working directory.
this_script=$0
[[ $this_script == /* ]] || this_script=$PWD/$this_script
usage() {
  awk 'NR > 1 { if (!/^#/) exit; sub(/^# ?/, ""); print }' "$this_script"
}

# need_command COMMAND PACKAGE [ARG]... installs a Debian package if the command is missing.
need_command() {
  type -P "$1" >/dev/null || install_package "${@:2}"
}

# install_package PACKAGE [ARG]... changes the system only as root on Debian. It never uses sudo.
# The other arguments are more packages, or options of apt-get.
install_package() {
  local install=(apt-get install -y -q -o DPkg::Lock::Timeout=600 "$@")
  is_debian || cannot_be_had "Debian's package $1: this is not Debian, so install its programs yourself"
  [ "$(id -u)" -eq 0 ] || cannot_be_had "Debian's package $1: only root can install it, with apt-get install $*"
  echo "installing $1" >&2
  if ! DEBIAN_FRONTEND=noninteractive "${install[@]}" >&2; then
    apt-get update -q >&2 || cannot_be_had "$1: apt-get update failed"
    DEBIAN_FRONTEND=noninteractive "${install[@]}" >&2 || cannot_be_had "$1: apt-get install failed"
  fi
}

# is_debian is false for Debian's relatives. Their packages have other names and versions.
is_debian() { grep -qsxE 'ID="?debian"?' /etc/os-release; }

# Tests and releases compile with these flags, so they share the build cache. With -trimpath, other checkouts
# share it too. The others save processor time, and leave the machine code as it is:
#   - There is no information for debuggers.
#   - The compiler, the linker and vet collect their garbage only when they have 1 GiB.
#   - Each of them uses one core. The go command keeps the other cores busy with other packages.
compiler_flags="-dwarf=false -c=1"
go_flags="-trimpath '-gcflags=all=$compiler_flags' -ldflags=-w '-toolexec=env GOGC=off GOMEMLIMIT=1GiB GOMAXPROCS=1'"

# These flags turn inlining off, except in the standard library.
without_inlining=(-gcflags="all=$compiler_flags -l" -gcflags="std=$compiler_flags")

# go_tool MODULE PACKAGE FOLDER builds a tool that a module in scripts pins, and prints its path. "go tool" would
# ignore go_flags, and compile the standard library again. Most tools run for a moment, and compile faster without inlining.
go_tool() {
  local flags=("${without_inlining[@]}")
  [ "${2##*/}" != staticcheck ] || flags=()
  GOFLAGS=$go_flags go -C "$scripts/$1" build -buildvcs=false "${flags[@]}" -o "$3/" "$2" && echo "$3/${2##*/}"
}

# zookeeper_serves PORT checks whether the ZooKeeper at a local port serves clients.
zookeeper_serves() {
  local answer
  answer=$( (exec 3<>"/dev/tcp/127.0.0.1/$1" && printf srvr >&3 && timeout 2 cat <&3) 2>/dev/null)
  [[ $answer == *Mode:* ]]
}

# The JVM for tests starts fast and needs little memory. The JVM for measurements has the
# settings of Kafka's own start scripts for a broker with 1 GiB.
# shellcheck disable=SC2034 # used by those who source this
jvm_for_tests=(-XX:+UseSerialGC -Xmn32m -XX:TieredStopAtLevel=1 -XX:-UsePerfData
  -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -XX:ArchiveRelocationMode=0)
# shellcheck disable=SC2034
jvm_for_measurements=(-server -Xms1g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35
  -XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15)

# class_archive JARS prints the name of the class archive for these jars. If the file exists, a
# JVM for tests uses it instead of loading the classes from the jars. scripts/kafka
# archive-classes creates it. Each build of Java needs its own archive.
class_archive() {
  local java
  java=$(realpath "$(type -P java)") || return 0
  echo "$1-java-$(cat "${java%/bin/java}/release" "$scripts/lib/LoadClasses.java" 2>/dev/null | cksum | cut -d' ' -f1).jsa"
}

# java_run JVM LEVEL HEAP CLASS ARG... runs a class of Kafka or ZooKeeper. JVM is the name of one of
# the arrays above. KAFKA_RELEASE is another release of Kafka than 3.9.2, see fetch.
java_run() {
  local jars
  jars=$("$scripts/fetch" "kafka${KAFKA_RELEASE:+-$KAFKA_RELEASE}") || exit
  java_with_jars "$jars" "$@"
}

# java_with_jars JARS JVM LEVEL HEAP CLASS ARG... is java_run for any folder of jars. KAFKA_OPTS has
# more options of Java, as in Kafka's own scripts.
java_with_jars() {
  local -n jvm=$2
  local jars=$1 kind=$2 level=$3 heap=$4 archive classes=()
  shift 4
  archive=$(class_archive "$jars")
  if [ "$kind" = jvm_for_tests ] && [ -e "$archive" ]; then
    classes=("-XX:SharedArchiveFile=$archive")
  fi
  # Kafka 4 also starts Log4j 2, which logs nothing here but would complain about the file of Log4j 1.
  # shellcheck disable=SC2086 # these are several words
  exec java "${jvm[@]}" "${classes[@]}" "-Xmx$heap" ${KAFKA_OPTS:-} -Djava.awt.headless=true "-Dgracchus.log.level=$level" \
    -Dlog4j2.statusLoggerLevel=OFF -Daws.disableEc2Metadata=true \
    "-Dlog4j.configuration=file:$scripts/lib/log4j.properties" -cp "$jars/*" "$@"
}
