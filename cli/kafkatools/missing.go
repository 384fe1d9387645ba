package kafkatools

import (
	"cmp"
	"fmt"
)

// This file says what to use in place of the commands and options of Kafka that this package lacks.

const (
	useKafka  = "run it from Kafka's own image or download"
	useSignal = "stop the container, or send SIGTERM to the process"
	noKRaft   = "Gracchus has no KRaft quorum; use gracchus status as a health check, and gracchus cluster for the controller"
)

// missingTools has advice for each command of Kafka that is not emulated. The image has these commands only to print that advice.
var missingTools = map[string]string{
	"connect-distributed":             useKafka,
	"connect-mirror-maker":            "use gracchus mirror, or " + useKafka,
	"connect-plugin-path":             useKafka,
	"connect-standalone":              useKafka,
	"kafka-client-metrics":            "use gracchus clients to see the clients",
	"kafka-console-share-consumer":    "use gracchus consume --queue",
	"kafka-delegation-tokens":         "use gracchus token",
	"kafka-dump-log":                  "use gracchus log dump",
	"kafka-e2e-latency":               useKafka,
	"kafka-features":                  "use gracchus cluster to see the brokers and their releases",
	"kafka-groups":                    "use gracchus group list",
	"kafka-jmx":                       "Gracchus has no JMX; set KAFKA_METRICS_LISTENER=:9644, and read /metrics there",
	"kafka-metadata-shell":            noKRaft,
	"kafka-mirror-maker":              "use gracchus mirror",
	"kafka-reassign-partitions":       "use gracchus topic move or gracchus cluster balance",
	"kafka-replica-verification":      "use gracchus cluster scrub to check the replicas for damage",
	"kafka-server-stop":               useSignal,
	"kafka-share-consumer-perf-test":  useKafka,
	"kafka-share-groups":              "use gracchus group",
	"kafka-streams-application-reset": "use gracchus group reset-offsets and gracchus topic delete, or " + useKafka,
	"kafka-streams-groups":            "use gracchus group",
	"kafka-transactions":              "use gracchus txn",
	"kafka-verifiable-consumer":       useKafka,
	"kafka-verifiable-producer":       useKafka,
	"kafka-verifiable-share-consumer": useKafka,
	"trogdor":                         useKafka,
	"zookeeper-security-migration":    "use gracchus protect-znodes",
	"zookeeper-server-stop":           useSignal,
	"zookeeper-shell":                 "use gracchus cluster to see the brokers, and gracchus status as a health check",
}

const useBroker = "name a broker with --bootstrap-server"

// missingOptions has advice for options that some tool of Kafka has.
var missingOptions = map[string]string{
	"authorizer":              useBroker,
	"authorizer-properties":   useBroker,
	"bootstrap-controller":    useBroker,
	"C":                       useBroker,
	"client-metrics":          missingTools["kafka-client-metrics"],
	"date-format":             "leave it out; the format is yyyy-MM-dd HH:mm:ss:SSS",
	"delete-config":           "use kafka-configs",
	"enable-systest-events":   useKafka,
	"id":                      "a broker that has stopped needs no unregistering; see gracchus cluster decommission",
	"replication":             noKRaft,
	"transaction-duration-ms": useKafka,
	"transactional-id":        useKafka,
	"user-principal":          useKafka,
	"validate-regex":          useKafka,
	"z":                       "name a broker with -b",
	"zk-tls-config-file":      useBroker,
	"zookeeper":               useBroker,
}

func missingOption(tool, name string) error {
	return fmt.Errorf("this %s has no option --%s; %s", tool, name, cmp.Or(missingOptions[name], tool+" --help lists the options"))
}
