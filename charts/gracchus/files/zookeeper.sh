#!/usr/bin/env bash
# Runs a server of the release's Apache ZooKeeper ensemble, or checks it.
#
#   zookeeper.sh start
#   zookeeper.sh ready     succeeds if the server is a part of a quorum
set -euo pipefail

case $1 in
start)
  mkdir -p /data/zookeeper
  echo $((${POD_NAME##*-} + 1)) >/data/zookeeper/myid
  jars=(/apache-zookeeper-*-bin/lib)
  # Pods get new addresses, so Java must not cache names for long. ZooKeeper's FIPS mode forbids DIGEST-MD5.
  exec java "-Xmx$HEAP" -XX:+ExitOnOutOfMemoryError -Dsun.net.inetaddr.ttl=2 -Dsun.net.inetaddr.negative.ttl=1 \
    -Djava.security.auth.login.config=/etc/zookeeper/jaas/jaas.conf -Dzookeeper.sessionRequireClientSASLAuth=true \
    -Dzookeeper.fips-mode=false -Dlogback.configurationFile=/etc/zookeeper/config/logback.xml \
    -cp "${jars[0]}/*" org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/config/zoo.cfg
  ;;
ready)
  exec 3<>/dev/tcp/127.0.0.1/2181
  printf srvr >&3
  [[ $(cat <&3) == *Mode:* ]]
  ;;
esac
