package storage

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Doubts knows which logs are in doubt. A log in doubt is compared with the other replicas before it leads. A replicastatus.Doubt
// gives the reason, and a higher value is a stronger doubt.
//
// A doubt lasts until Clear is called, also across restarts. A new doubt must be saved before its evidence is destroyed, for example
// before a missing log is created again. The end of a doubt is saved in the background, shortly after Clear.
//
// Each online log directory gets a file with all doubts that are in memory, so a doubt follows a log that moves to another
// directory. Any goroutine may call the methods.
type Doubts struct {
	dirs    Directories
	missing missingLogs // set by load

	mu         sync.Mutex // guards the fields below; never held while a file is written
	logs       map[protocol.TopicPartition]Evidence
	notDurable map[protocol.TopicPartition]bool // see not_durable.go
	// keepsTraces means that the files also have what the start has shown about missing logs. The start destroys that evidence, and
	// the broker may stop again before the controller has told it which logs it should have.
	keepsTraces bool
	changeCount int64 // counts the changes of the fields above
	lastRaise   int64 // the value of changeCount when a doubt was last added or made stronger
}

// Evidence is what a broker knows about a log in doubt.
type Evidence struct {
	Doubt replicastatus.Doubt
	// AfterReboot means that the host has restarted without a clean stop, and that this explains the doubt, even a stronger one than
	// Rebooted.
	AfterReboot bool
	// Limit bounds the lost offsets: all that the replica has acknowledged are below it, or below the log's end. It is
	// replicastatus.NoLimit if that is unknown.
	Limit int64
	// WasDurable means that only a reboot has raised the doubt, and that the log has acknowledged only durable records. So it has lost
	// none, unless the disk ignores syncs or is an old copy.
	WasDurable bool
}

// merge adds later evidence. A "loss" is a proven doubt. If a loss was found without a reboot, the result does not have AfterReboot.
// The exception is a later loss that is no stronger than e: a start after kill -9 finds the loss of an earlier reboot again.
func (e Evidence) merge(later Evidence) Evidence {
	hasOtherCause := e.isLossWithoutReboot() || later.isLossWithoutReboot() && later.Doubt > e.Doubt
	return Evidence{
		Doubt:       max(e.Doubt, later.Doubt),
		AfterReboot: (e.AfterReboot || later.AfterReboot) && !hasOtherCause,
		Limit:       max(e.Limit, later.Limit),
		WasDurable:  (e.WasDurable || later.WasDurable) && !e.allowsLoss() && !later.allowsLoss(),
	}
}

func (e Evidence) allowsLoss() bool { return e.Doubt != replicastatus.NoDoubt && !e.WasDurable }

func (e Evidence) isLossWithoutReboot() bool { return e.Doubt.Proven() && !e.AfterReboot }

// Of returns the doubt about a partition's log.
func (d *Doubts) Of(tp protocol.TopicPartition) replicastatus.Doubt { return d.Evidence(tp).Doubt }

// Evidence returns all that is known about the doubt. It is the zero value for a log without one.
func (d *Doubts) Evidence(tp protocol.TopicPartition) Evidence {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.logs[tp]
}

// MayExist reports whether a log is in doubt, or whether the start has shown that one may be missing.
func (d *Doubts) MayExist() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.logs) > 0 || d.missing.mayExist()
}

// AreResolved reports whether the broker has all the logs that it should have, and none of them is in doubt.
func (d *Doubts) AreResolved() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.logs) == 0 && !d.keepsTraces && !d.dirs.anyOffline()
}

// NoteMissing records that a partition should have a log here, and has none. Store.Create saves all recorded doubts before it
// creates a log that is in doubt. A caller with many partitions should therefore record them all first, so that one write for
// each log directory is enough. isDurable is the topic's setting.
func (d *Doubts) NoteMissing(tp protocol.TopicPartition, isDurable bool) {
	if d.dirs.anyOffline() {
		return // the log may be in the offline directory, and Store.Create refuses to create it again
	}
	e := d.missing.evidence(tp)
	if d.missing.afterReboot && !isDurable { // the reboot may have taken all of its records, and every trace
		e.Limit = replicastatus.NoLimit
	}
	d.raise(tp, e)
}

// AllMissingNoted must be called when the broker has applied its first roles, or knows that it has none.
func (d *Doubts) AllMissingNoted() {
	d.mu.Lock()
	keptTraces := d.keepsTraces
	if keptTraces {
		d.keepsTraces = false
		d.changeCount++
	}
	d.mu.Unlock()
	if !keptTraces {
		return
	}
	for dir := range d.dirs.online() {
		dir.failUnlessFull(d.save(dir))
	}
}

// RaiseLimits durably records that other replicas may have acknowledged offsets up to these limits, which the logs here lack.
// The logs are in doubt from then on.
func (d *Doubts) RaiseLimits(limits map[protocol.TopicPartition]int64) error {
	for tp, limit := range limits {
		d.raise(tp, Evidence{Doubt: replicastatus.Rebooted, Limit: limit})
	}
	return d.SaveRaised()
}

// SaveRaised makes all doubts durable that have been raised so far.
func (d *Doubts) SaveRaised() error {
	for dir := range d.dirs.online() {
		if err := d.saveIfFileLacksDoubt(dir); err != nil {
			return err
		}
	}
	return nil
}

func (d *Doubts) raise(tp protocol.TopicPartition, e Evidence) {
	d.mu.Lock()
	defer d.mu.Unlock()
	merged := d.logs[tp].merge(e)
	if merged.Doubt == replicastatus.NoDoubt || merged == d.logs[tp] {
		return
	}
	if d.logs == nil {
		d.logs = map[protocol.TopicPartition]Evidence{}
	}
	d.logs[tp] = merged
	d.changeCount++
	d.lastRaise = d.changeCount
}

// Clear ends the doubt about a log. Call it when the log has everything that the partition's leader has committed.
func (d *Doubts) Clear(tp protocol.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.logs[tp].Doubt == replicastatus.NoDoubt {
		return
	}
	delete(d.logs, tp)
	if len(d.logs) == 0 {
		d.logs = nil // it may have held all partitions, and a map never shrinks
	}
	d.saveSoon()
}

// saveSoon notes a change, and has it saved in the background. The caller holds mu.
func (d *Doubts) saveSoon() {
	d.changeCount++
	for _, dir := range d.dirs {
		async.Signal(dir.urgentSaveRequest)
	}
}

// saveIfFileLacksDoubt rewrites the file of a directory if a doubt has been raised since its last write. Unlike save, it does
// not write only because a doubt has been cleared.
func (d *Doubts) saveIfFileLacksDoubt(dir *directory) error {
	d.mu.Lock()
	lastRaise := d.lastRaise
	d.mu.Unlock()
	if dir.doubtsFile.savedChangeCount.Load() >= lastRaise {
		return nil
	}
	return d.save(dir)
}

// save rewrites the file of a directory if it is outdated.
func (d *Doubts) save(dir *directory) error {
	file := &dir.doubtsFile
	file.mu.Lock()
	defer file.mu.Unlock()
	d.mu.Lock()
	changeCount := d.changeCount
	// Equal counts are not enough to skip the write: both are 0 after a start, when the file is still that of an earlier process.
	if file.contentIsKnown && file.savedChangeCount.Load() == changeCount {
		d.mu.Unlock()
		return nil
	}
	content := fileContent{logs: map[protocol.TopicPartition]Evidence{}, directories: len(d.dirs)}
	content.notDurable = slices.Collect(maps.Keys(d.notDurable))
	if d.keepsTraces {
		content.mayLackDisk = d.missing.mayLackDisk
		for tp := range d.missing.limits {
			content.logs[tp] = d.missing.evidence(tp)
		}
	}
	maps.Copy(content.logs, d.logs)
	d.mu.Unlock()
	if err := file.write(dir, content); err != nil {
		return fmt.Errorf("write %s: %w", doubtsFileName, storageError(err))
	}
	file.contentIsKnown = true
	file.savedChangeCount.Store(changeCount)
	return nil
}

// count returns the number of logs with each doubt. It leaves out those with Evidence.WasDurable.
func (d *Doubts) count() map[replicastatus.Doubt]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := map[replicastatus.Doubt]int{}
	for _, e := range d.logs {
		if e.allowsLoss() {
			counts[e.Doubt]++
		}
	}
	return counts
}
