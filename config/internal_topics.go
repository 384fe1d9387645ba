package config

import (
	"strconv"

	"github.com/gracchus-mq/gracchus/config/internaltopic"
)

// Kafka's defaults give the topics of the coordinators three replicas. A smaller cluster could not create them, and no group would
// find its coordinator. This file lowers the defaults if the settings suggest such a cluster. They are only lower limits: a broker
// that creates one of these topics raises them if more brokers run.

// unknownSize is the number of brokers in a cluster whose settings suggest none.
const unknownSize = 0

// assumeSmallCluster adds the lower defaults to static, and returns them as name=value. brokers is the size that the settings of a
// container suggest, or unknownSize. The embedded ZooKeeper then suggests a single broker.
func assumeSmallCluster(static map[string]string, brokers int) (assumed []string) {
	if brokers == unknownSize && trim(static["zookeeper.connect"]) == embedded {
		brokers = 1
	}
	if brokers != unknownSize && brokers < internaltopic.SafeReplicas {
		assumed = assume(static, smallClusterDefaults(brokers))
	}
	return append(assumed, assume(static, shareStateDefaults(static))...)
}

// smallClusterDefaults returns the defaults for offsets and transactions in a cluster of one or two brokers.
func smallClusterDefaults(brokers int) map[string]string {
	return map[string]string{
		internaltopic.OffsetsReplicas:       strconv.Itoa(brokers),
		internaltopic.TransactionsReplicas:  strconv.Itoa(brokers),
		internaltopic.TransactionsMinInSync: strconv.Itoa(internaltopic.MinInSync(brokers)),
	}
}

// shareStateDefaults returns lower defaults for the replicas of __share_group_state if the cluster seems to have only one or two
// brokers, and nil otherwise. With Kafka's default of three replicas, such a cluster could not create the topic, and no
// share group would work.
//
// If the operator has set the topic's replication factor, that shows the cluster's size, and the caller takes only min.isr from the
// result. A file that was written before Kafka had share groups lacks that factor. The one of __consumer_offsets is used then.
func shareStateDefaults(given map[string]string) map[string]string {
	const factorProperty, minISRProperty = internaltopic.ShareStateReplicas, internaltopic.ShareStateMinInSync
	replicas, ok := given[factorProperty]
	if !ok {
		replicas = given[internaltopic.OffsetsReplicas]
	}
	// With two replicas, min.isr keeps its default of 2, unless the operator accepts 1 for the transaction log.
	acceptsOneInSync := trim(given[internaltopic.TransactionsMinInSync]) == "1"
	switch n, _ := strconv.Atoi(trim(replicas)); {
	case n == 1 || (n == 2 && acceptsOneInSync):
		return map[string]string{factorProperty: strconv.Itoa(n), minISRProperty: "1"}
	case n == 2:
		return map[string]string{factorProperty: "2"}
	}
	return nil
}
