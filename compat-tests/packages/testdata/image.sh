# Starts the container image as Testcontainers starts Kafka's images: the container waits for a script,
# which sets the addresses for clients. Then the log must have a line that tells that Kafka is ready. The
# commands, scripts and variables are those of Testcontainers 1.21 for Java and 0.40 for Go.
export KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 \
  KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807 \
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0

# container LOG PATTERN FILE COMMAND runs a container that waits for FILE and then runs COMMAND. It writes
# the script in $script to FILE, and waits for a line of the log.
container() {
  sh -c "while [ ! -f $3 ]; do sleep 0.1; done; $4" >"$1" 2>&1 &
  container=$!
  printf '#!/bin/bash\n%s' "$script" >/tmp/new
  chmod 777 /tmp/new
  mv /tmp/new /tmp/testcontainers_start.sh # /usr/sbin has a link to it, because only root can write there
  for _ in $(seq 200); do
    ! grep -q "$2" "$1" || return 0
    kill -0 $container || break
    sleep 0.1
  done
  cat "$1"
  exit 1
}
java=/tmp/testcontainers_start.sh
go=/usr/sbin/testcontainers_start.sh

# stop ends all processes of the container.
stop() {
  kill $container $(pidof gracchus) 2>/dev/null || true
  while pidof gracchus >/dev/null; do sleep 0.1; done
  rm /tmp/testcontainers_start.sh
}

kraft() {
  export KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT \
    KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER KAFKA_NODE_ID=1 KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9094
}

echo "== as apache/kafka"
kraft
export CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094
advertised="export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,BROKER://$(hostname):9093"
script="$advertised
/etc/kafka/docker/run
"
container /tmp/apache.log ".*Transitioning from RECOVERY to RUNNING.*" $java $java
grep "have no effect.*CLUSTER_ID" /tmp/apache.log
/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders --partitions 3
/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list | grep -x orders
echo 1:first | kafka-console-producer --bootstrap-server localhost:9092 --topic orders --property parse.key=true --property key.separator=:
kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic orders --from-beginning --timeout-ms 1000 | grep -x first
kafka-broker-api-versions.sh --bootstrap-server localhost:9092 | grep "^localhost:9092 (id: 1 "
kafka-cluster cluster-id --bootstrap-server localhost:9092 | grep "^Cluster ID: "
cub kafka-ready -b localhost:9092 1 20
nc -z localhost 9092
bash -c '</dev/tcp/localhost/9092'
stop

echo "== as confluentinc/cp-kafka"
script="$advertised
/etc/confluent/docker/run
"
container /tmp/confluent.log ".*Transitioning from RECOVERY to RUNNING.*" $java $java
kafka-topics --bootstrap-server localhost:9092 --list | grep -x orders
stop

# The other libraries use 9093 for clients, and 9092 for brokers.
advertised="export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://$(hostname):9092"
export KAFKA_BROKER_ID=1 KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094

echo "== as confluentinc/confluent-local, from Go"
export CLUSTER_ID=kraftCluster KAFKA_REST_BOOTSTRAP_SERVERS=$KAFKA_LISTENERS
script="source /etc/confluent/docker/bash-config
$advertised
echo Starting Kafka KRaft mode
sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
echo 'kafka-storage format --ignore-formatted -t \"\$(kafka-storage random-uuid)\" -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
echo '' > /etc/confluent/docker/ensure
/etc/confluent/docker/configure
/etc/confluent/docker/launch"
container /tmp/go.log ".*Transitioning from RECOVERY to RUNNING.*" $go "bash $go"
kafka-topics --bootstrap-server localhost:9093 --list | grep -x orders
stop
unset KAFKA_REST_BOOTSTRAP_SERVERS

echo "== as confluentinc/cp-kafka before 7.4, with KRaft"
script="$advertised
echo '' > /etc/confluent/docker/ensure
sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
echo 'kafka-storage format --ignore-formatted -t \"$CLUSTER_ID\" -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure
/etc/confluent/docker/run
"
container /tmp/kraft.log ".*Transitioning from RECOVERY to RUNNING.*" $java $java
kafka-topics --bootstrap-server localhost:9093 --list | grep -x orders
stop

echo "== as confluentinc/cp-kafka before 7.4, with ZooKeeper"
unset CLUSTER_ID KAFKA_PROCESS_ROLES KAFKA_CONTROLLER_LISTENER_NAMES KAFKA_NODE_ID KAFKA_CONTROLLER_QUORUM_VOTERS
export KAFKA_ZOOKEEPER_CONNECT=localhost:2181 KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092 \
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT KAFKA_LOG_DIRS=/tmp/data
script="$advertised
echo '' > /etc/confluent/docker/ensure
echo 'clientPort=2181' > /tmp/zookeeper.properties
echo 'dataDir=/var/lib/zookeeper/data' >> /tmp/zookeeper.properties
echo 'dataLogDir=/var/lib/zookeeper/log' >> /tmp/zookeeper.properties
zookeeper-server-start /tmp/zookeeper.properties &
/etc/confluent/docker/run
"
container /tmp/zookeeper.log '.*\[KafkaServer id=[0-9]\+\] started.*' $java $java
kafka-topics --bootstrap-server localhost:9093 --create --topic payments
stop

echo "== as bitnami/kafka"
unset KAFKA_ZOOKEEPER_CONNECT KAFKA_LOG_DIRS KAFKA_BROKER_ID
export KAFKA_CFG_NUM_PARTITIONS=2
script="$advertised
/entrypoint.sh /run.sh
"
if KAFKA_CFG_LOG_DIRS=/of-bitnami/kafka/data /run.sh 2>/tmp/owner.log; then exit 1; fi
grep -F 'add user: "1001"' /tmp/owner.log
mv /var/lib/kafka/data/* /bitnami/kafka/data
echo mounted >/bitnami/kafka/config/file
container /tmp/bitnami.log ".*Kafka Server started.*" $java $java
/opt/bitnami/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9093 --list | grep -x orders
test -z "$(ls /var/lib/kafka/data)"
grep -x mounted /opt/bitnami/kafka/config/file
stop
echo done
