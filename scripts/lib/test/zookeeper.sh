# shellcheck shell=bash disable=SC2154 # scripts/test sets the variables
# The Apache ZooKeeper that the parts of scripts/test share.

# start_zookeeper starts a ZooKeeper and sets ZOOKEEPER_CONNECT, unless it is set already.
# Its data ends with the run, so it needs no fsync. Without worker threads, each request wakes fewer threads.
start_zookeeper() {
  [ -z "${ZOOKEEPER_CONNECT:-}" ] || return 0
  "$scripts/fetch" kafka >/dev/null 2>&1 || return 0 # the part "tools and downloads" has named the cause
  local port try
  for try in 1 2 3; do
    port=$((20000 + RANDOM % 10000))
    (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null && continue
    in_background "$scripts/zookeeper" "$work/zookeeper-$try" "$port" forceSync=no nio.numWorkerThreads=0 >"$work/zookeeper.log" 2>&1
    for _ in $(seq 1200); do
      kill -0 "$!" 2>/dev/null || break
      if zookeeper_serves "$port"; then
        export ZOOKEEPER_CONNECT=127.0.0.1:$port
        return 0
      fi
      sleep 0.1
    done
  done
  cat "$work/zookeeper.log"
  return 1
}

# archive_classes makes later starts of Kafka faster (see scripts/kafka).
archive_classes() {
  [ -n "${ZOOKEEPER_CONNECT:-}" ] || return 0
  "$scripts/kafka" archive-classes "$ZOOKEEPER_CONNECT" || echo "no archive of classes: Kafka starts slower"
}
