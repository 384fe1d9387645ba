package simulator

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
