package machine

import (
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Config has what a Machine needs.
type Config struct {
	Partition protocol.TopicPartition
	Log       Log
	// Settings returns the topic's present settings. It must return the same pointer until they change.
	Settings func() (*relayconfig.Settings, error)
	// Partitions returns the number of partitions of a topic, or 0 if this broker does not know it.
	Partitions func(topic string) int32
	// Leadership returns the present leadership of a target. ok is false if this broker does not know the partition. The caller
	// must call TargetsChanged if a result may have changed.
	Leadership func(target protocol.TopicPartition) (l Leadership, ok bool)
	// Skipped has the damaged offsets that an operator has skipped, as far as earlier machines have failed on them.
	Skipped []SkippedError
	// KeepMS returns how long an original stays in the log after it is forwarded, in case the target loses it.
	KeepMS func() int64
	// Pressure reports which memory limits of the broker are exceeded. The broker measures a partition only between Steps. So the
	// Machine passes growth: the bytes by which its cache of records has grown in the current Step.
	Pressure func(growth int64) Pressure
	// Reserve waits until this Step may hold records of the given size. The Machine calls it before
	// it decompresses or compresses, and for records above UnreservedBytes. A reservation lasts
	// until the end of the Step.
	Reserve func(bytes int) error
	// Limits has the sizes of the work. Its zero value means DefaultLimits.
	Limits Limits
}

// Pressure says which limits all relay partitions of a broker have exceeded together.
type Pressure struct {
	// Pending means that pending records and the targets' queues use too much memory. A Machine with at least manyQueued records in
	// its queues then adds no new ones. That is rare, because the broker refuses new records long before this limit. But the queues
	// can still grow in two ways:
	//
	//   - One record can have many failing targets.
	//   - Producers may commit, roll back or cancel pending records even beyond the limits. If such a request names an unknown
	//     record, or contradicts an earlier request, it is forwarded to the failed topic.
	Pending bool
	// Cached means that cached records use too much memory. A Machine then drops its cache after
	// each Step.
	Cached bool
}

// manyQueued is the number of queued records that a partition may have under any pressure.
const manyQueued = 1 << 14

// Limits are sizes in bytes, and the resolution of timers. Tests lower them.
type Limits struct {
	WorkBytes   int   // the size of the records that one call of Step handles
	ChangeBytes int   // the size of the changes of the state in one control record
	Batch       int   // the size of a batch of forwarded records
	LargeBatch  int   // above this decompressed size, the pending records of a batch are appended again in small batches
	Checkpoint  int64 // the minimum growth of the log between two checkpoints
	// TickMS is the resolution of timers. Those that are due in one tick share a control batch and a batch of forwarded
	// records.
	TickMS int64
}

// DefaultLimits returns the limits of a broker.
func DefaultLimits() Limits {
	return Limits{WorkBytes: 1 << 20, ChangeBytes: 256 << 10, Batch: 512 << 10, LargeBatch: 32 << 10, Checkpoint: 64 << 20, TickMS: 10}
}
