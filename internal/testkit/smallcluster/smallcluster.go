// Package smallcluster has the defaults that the clusters of brokertest and of the simulator share.
package smallcluster

import "strconv"

// Replicas returns how many of these brokers have each partition.
func Replicas(brokers int) int { return min(brokers, 3) }

// Properties returns the properties for a cluster with this many brokers. Its internal topics have only few partitions, and its
// groups start without waiting for more members.
func Properties(brokers int) map[string]string {
	partitions := strconv.Itoa(brokers)
	replicas := strconv.Itoa(Replicas(brokers))
	return map[string]string{
		"offsets.topic.num.partitions":                 partitions,
		"transaction.state.log.num.partitions":         partitions,
		"share.coordinator.state.topic.num.partitions": partitions,
		"offsets.topic.replication.factor":             replicas,
		"transaction.state.log.replication.factor":     replicas,
		"transaction.state.log.min.isr":                strconv.Itoa(min(Replicas(brokers), 2)),
		"default.replication.factor":                   replicas,
		"group.initial.rebalance.delay.ms":             "0",
		"group.streams.initial.rebalance.delay.ms":     "0",
	}
}
