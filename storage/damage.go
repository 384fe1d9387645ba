package storage

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Damage knows which logs of the broker are damaged, and which were. Package commitlog explains the checks that find damage, and the
// repair. Any goroutine may call the methods. They do not access a disk.
type Damage struct {
	dirs    Directories
	table   *logTable
	onFound subscribers[func()]

	mu   sync.Mutex
	logs map[protocol.TopicPartition]*damageNote // the logs that have reported damage; some may be intact again
}

// damageNote is a log's latest report of damage.
type damageNote struct {
	dir *directory
	at  time.Time
}

// noteLifetime is how long a note stays although the table has no damaged log for it. A log reports damage while it is opened, and
// enters the table afterwards.
const noteLifetime = time.Minute

// OnFound registers a function that is called when a log reports new damage. It may be called with the log's locks held, so it
// must not block. Damage that was found while the logs were loaded causes no later call.
func (d *Damage) OnFound(f func()) { d.onFound.add(f) }

// Partitions returns the partitions whose logs are damaged, in no order.
func (d *Damage) Partitions() (damaged []protocol.TopicPartition) {
	for _, pl := range d.damagedLogs() {
		damaged = append(damaged, pl.tp)
	}
	return damaged
}

// damagedLogs returns the damaged logs that are in use, and forgets the notes that have become needless.
func (d *Damage) damagedLogs() (damaged []*partitionLog) {
	d.mu.Lock()
	notes := maps.Clone(d.logs) // a log calls add with its locks held, so d.mu must be free while logs are asked
	d.mu.Unlock()
	for tp, note := range notes {
		if pl := d.table.get(tp); pl != nil && pl.dir.online() && pl.log.Damaged() {
			damaged = append(damaged, pl)
			continue
		}
		mayEnterTable := note.dir.online() && (!note.dir.loaded.Load() || d.table.moveOf(tp) != nil)
		if !mayEnterTable && time.Since(note.at) >= noteLifetime {
			d.forget(tp, note)
		}
	}
	return damaged
}

func (d *Damage) forget(tp protocol.TopicPartition, note *damageNote) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.logs[tp] == note {
		delete(d.logs, tp)
	}
}

// Current returns the damage that has not ended, in no order.
func (d *Damage) Current() []replicastatus.Damage {
	return slices.Concat(slices.Collect(maps.Values(d.currentByDirectory()))...)
}

func (d *Damage) currentByDirectory() map[*directory][]replicastatus.Damage {
	all := map[*directory][]replicastatus.Damage{}
	for _, pl := range d.damagedLogs() {
		all[pl.dir] = append(all[pl.dir], pl.log.Damage()...)
	}
	for dir := range d.dirs.online() {
		// No log knows the damage of the directory's own files.
		isOpen := func(damage replicastatus.Damage) bool { return damage.Topic == "" && !damage.State.Ended() }
		all[dir] = append(all[dir], dir.damageHistory.list(isOpen)...)
	}
	return all
}

// Ended returns the recent damage that has ended, in no order.
func (d *Damage) Ended() (all []replicastatus.Damage) {
	for _, dir := range d.dirs {
		all = append(all, dir.damageHistory.list(func(damage replicastatus.Damage) bool { return damage.State.Ended() })...)
	}
	return all
}

// add lists a log as damaged. isNew says that the damage was just found.
func (d *Damage) add(dir *directory, tp protocol.TopicPartition, isNew bool) {
	d.mu.Lock()
	if d.logs == nil {
		d.logs = map[protocol.TopicPartition]*damageNote{}
	}
	wasListed := d.logs[tp] != nil
	d.logs[tp] = &damageNote{dir: dir, at: time.Now()}
	d.mu.Unlock()
	if wasListed && !isNew {
		return
	}
	for _, f := range d.onFound.all() {
		f()
	}
}

// noteDamage is called when damage is found in a file of the directory, and at each change of its state. Damage that ends at
// once has only one call. The caller may hold the locks of a log.
func (d *directory) noteDamage(damage replicastatus.Damage) {
	if damage.Found.IsZero() {
		damage.Found = time.Now()
	}
	d.logDamage(damage)
	tp := protocol.TopicPartition{Topic: damage.Topic, Partition: damage.Partition}
	incidents, isNewIncident := d.damageHistory.add(damage, d.lastIntact(tp))
	if isNewIncident && incidents >= replicastatus.IncidentsToReplace {
		d.logger.Error("a disk is damaged again and again: replace it", "dir", d.path, "incidents", incidents)
	}
	d.scrubFile.saveSoon()
	if damage.Topic != "" && !damage.State.Ended() {
		d.damage.add(d, tp, damage.State == replicastatus.DamageFound)
	}
}

// lastIntact returns the latest time at which the scrubber vouches that it has found all damage of a partition, or of the whole
// directory. It is zero if there is none.
func (d *directory) lastIntact(tp protocol.TopicPartition) time.Time {
	at := d.scrubJobs.completePassBegan()
	pl := d.table.getInDir(d, tp)
	if pl == nil {
		return at
	}
	if ms := pl.scrubbedAtMS.Load(); ms != 0 && ms > at.UnixMilli() {
		return time.UnixMilli(ms)
	}
	return at
}

// logDamage writes a line, unless there were many lately. The scrubFile's goroutine logs how many were left out.
func (d *directory) logDamage(damage replicastatus.Damage) {
	if !d.damageLines.Allow() {
		return
	}
	logger := d.logger.With("file", damage.File, "reason", damage.Reason)
	if damage.Topic != "" {
		logger = logger.With("partition", protocol.TopicPartition{Topic: damage.Topic, Partition: damage.Partition}.String())
	}
	if damage.From < damage.To {
		logger = logger.With("first", damage.From, "last", damage.To-1)
	}
	if damage.Detail != "" {
		logger = logger.With("detail", damage.Detail)
	}
	switch damage.State {
	case replicastatus.DamageFound:
		logger.Error("a file is damaged")
	case replicastatus.DamageUnrepairable:
		logger.Error("a damaged file cannot be repaired", "to_give_up", replicastatus.SkipCommand(damage.Topic, damage.Partition))
	default:
		logger.Warn("a file was damaged", "state", damage.State)
	}
}
