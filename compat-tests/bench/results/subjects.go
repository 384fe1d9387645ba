package results

// The measured subjects.
const (
	Ours       = "gracchus"
	OursFull   = "gracchus, full"   // with runner.FullValidation
	OursSynced = "gracchus, synced" // with runner.SyncedWrites
	OursACLs   = "gracchus, 10,000 ACLs"
	Floor      = "floor"
	// Earlier is another build of Gracchus, which --against names. It takes Kafka's place in the measurements.
	Earlier = "gracchus, the other build"

	Kafka         = "kafka"
	Kafka4        = "Kafka 4.3.1"
	MirrorMaker   = "MirrorMaker 2" // with its target, both of Kafka 4.3.1
	RocketMQ      = "RocketMQ"
	RabbitMQ      = "RabbitMQ"
	RabbitClassic = "RabbitMQ, classic"
	RabbitQuorum  = "RabbitMQ, quorum"
)

var BrokerNames = map[string]string{Ours: "Gracchus", Earlier: "the other build", Kafka: "Kafka 3.9.2", Kafka4: Kafka4}

// IsJVM reports whether a subject runs on a JVM, which compiles its code while it works.
func IsJVM(subject string) bool {
	return subject == Kafka || subject == Kafka4 || subject == RocketMQ || subject == MirrorMaker
}
