package storage

import (
	"sync"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
)

// Damage knows which logs of the broker are damaged. Package commitlog explains the checks that find damage, and the repair.
// Any goroutine may call the methods.
type Damage struct {
	table   *logTable
	onFound subscribers[func()]

	mu   sync.Mutex
	logs map[protocol.TopicPartition]struct{} // the logs that have reported damage; some may be intact again
}

// OnFound registers a function that is called when a log reports new damage. It may be called with the log's locks held, so it
// must not block.
func (d *Damage) OnFound(f func()) { d.onFound.add(f) }

// Partitions returns the partitions whose logs are damaged, in no order.
func (d *Damage) Partitions() (damaged []protocol.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for tp := range d.logs {
		if pl := d.table.get(tp); pl != nil && pl.dir.online() && pl.log.Damaged() {
			damaged = append(damaged, tp)
		}
	}
	return damaged
}

// Current returns the damage that has not ended.
func (d *Damage) Current() (all []replicastatus.Damage) {
	for _, tp := range d.Partitions() {
		if pl := d.table.get(tp); pl != nil {
			all = append(all, pl.log.Damage()...)
		}
	}
	return all
}

// add lists a log as damaged.
func (d *Damage) add(tp protocol.TopicPartition) {
	d.mu.Lock()
	if d.logs == nil {
		d.logs = map[protocol.TopicPartition]struct{}{}
	}
	d.logs[tp] = struct{}{}
	d.mu.Unlock()
	for _, f := range d.onFound.all() {
		f()
	}
}

// noteDamage is called when damage is found in a file of the directory, and at each change of its state. Damage that ends at
// once has only one call. The caller may hold the locks of a log.
func (d *directory) noteDamage(damage replicastatus.Damage) {
	logger := d.logger.With("file", damage.File, "reason", damage.Reason)
	if damage.Topic != "" {
		tp := protocol.TopicPartition{Topic: damage.Topic, Partition: damage.Partition}
		logger = logger.With("partition", tp.String())
		if damage.State == replicastatus.DamageFound {
			defer d.damage.add(tp)
		}
	}
	if damage.From < damage.To {
		logger = logger.With("first", damage.From, "last", damage.To-1)
	}
	switch damage.State {
	case replicastatus.DamageFound:
		logger.Error("a file is damaged")
	case replicastatus.DamageUnrepairable:
		logger.Error("a damaged file cannot be repaired", "detail", damage.Detail)
	default:
		logger.Warn("a file was damaged", "state", damage.State, "detail", damage.Detail)
	}
}
