package simulator

import "strconv"

// Option changes the cluster that [Start] starts. The options are named like those of package brokertest.
type Option func(*options)

type options struct {
	brokers    int
	topics     []topicOption
	users      []userOption
	properties map[string]string
}

type topicOption struct {
	name       string
	partitions int32
}

// Brokers sets the number of brokers. Each partition has a replica on up to three of them.
func Brokers(n int) Option { return func(o *options) { o.brokers = n } }

// Topic creates a topic.
func Topic(name string, partitions int) Option {
	return func(o *options) { o.topics = append(o.topics, topicOption{name, int32(partitions)}) }
}

// Property sets a property of all brokers. An unknown name fails the test.
func Property(name, value string) Option {
	return func(o *options) { o.properties[name] = value }
}

// replicas returns how many brokers have each partition.
func (o *options) replicas() int { return min(o.brokers, 3) }

// defaults returns the properties that fit the internal topics to the number of brokers, and let groups start at once.
func (o *options) defaults() map[string]string {
	brokers := strconv.Itoa(o.brokers)
	replicas := strconv.Itoa(o.replicas())
	return map[string]string{
		"offsets.topic.num.partitions":                 brokers,
		"transaction.state.log.num.partitions":         brokers,
		"share.coordinator.state.topic.num.partitions": brokers,
		"offsets.topic.replication.factor":             replicas,
		"transaction.state.log.replication.factor":     replicas,
		"transaction.state.log.min.isr":                strconv.Itoa(min(o.replicas(), 2)),
		"default.replication.factor":                   replicas,
		"group.initial.rebalance.delay.ms":             "0",
		"group.streams.initial.rebalance.delay.ms":     "0",
	}
}
