package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file writes copied offsets. A copied offset keeps the local offset from expiring, until the mirror releases it
// (copy_release.go).
//
// beginCopyWrite checks the changes, and has them written with fx.Write(w). When that write has ended, copiesWritten applies it to the
// group, and has the result reported with fx.Do(w).

// CopyChange changes the copied offset of one partition.
type CopyChange struct {
	protocol.TopicPartition
	Copy   // the new Offset, LeaderEpoch, Metadata and State; ForgetCopy needs none
	Action CopyAction
}

// CopyAction says what a CopyChange does.
type CopyAction int8

const (
	RememberCopy CopyAction = iota // store the copied offset
	CommitCopy                     // store the copied offset, and commit it; if the source has none, delete the local offset
	ForgetCopy                     // delete the copied offset
)

// bytesInBatch is an upper bound of the size of two records: the copied offset, and a possible tombstone for the local offset.
// copyWrite.Size counts the record of a committed offset separately.
func (c *CopyChange) bytesInBatch(group string) int {
	return 2 * (recordOverhead + len(group) + len(c.Topic) + len(c.Metadata))
}

func (c *CopyChange) commitsOffset() bool { return c.Action == CommitCopy && c.Offset >= 0 }
func (c *CopyChange) deletesOffset() bool { return c.Action == CommitCopy && c.Offset < 0 }

// copyWrite writes copied offsets and local offsets in one batch, so that a crash cannot leave one without the other. Both
// change in memory only when the write is durable.
type copyWrite struct {
	commit   Commit // the offsets of CommitCopy changes, and local offsets that are committed again to restart their retention
	changes  []CopyChange
	settings map[string]*CopiedSettings // the group's settings at the source, by mirror; a nil value deletes them
	metadata *metadataWrite             // set if the write restarts the retention of an empty classic group

	err  error
	done func(error)
}

// run reports the result of the write to its caller. fx.Do(w) makes the coordinator call it.
func (w *copyWrite) run(*Coordinator, *groupEntry) { w.done(w.err) }

// beginCopyWrite skips each invalid change, writes the others, and reports the error of the last skipped one.
func (g *group) beginCopyWrite(now time.Time, w *copyWrite, fx *effects) {
	w.commit = Commit{Group: g.id, Generation: NoGeneration, timeMS: now.UnixMilli()}
	requested := w.changes
	w.changes = nil
	for _, change := range requested {
		if err := g.limits.checkMetadata(change.Metadata); err != nil {
			w.err = err
			continue
		}
		w.add(change, &g.offsets, &g.copies)
	}
	err := g.checkCopyWrite(w, fx)
	if err != nil {
		w.err = err
	}
	nothingToWrite := len(w.changes)+len(w.settings) == 0
	if err != nil || nothingToWrite {
		g.endIfUnused(now, fx) // the group may have been created only for this write
		fx.Do(w)
		return
	}
	g.resetEmptySince(now, w) // sets w.metadata if a release needs it
	g.copies.writing++
	g.offsets.beginCommit(&w.commit)
	fx.Write(w)
}

func (w *copyWrite) add(change CopyChange, local *offsets, copied *copies) {
	switch {
	case change.commitsOffset():
		value := OffsetValue{Offset: change.Offset, LeaderEpoch: change.LeaderEpoch, Metadata: change.Metadata}
		w.commit.add(change.TopicPartition, value)
	case copied.isRelease(&change):
		// Add the local offset to w.commit, to restart its retention. If that must wait, the returned change keeps the copied offset
		// unreleased.
		change = w.prepareRelease(change, local, copied)
	}
	w.changes = append(w.changes, change)
}

// checkCopyWrite returns an error if the whole write must be refused. Offsets can be committed only for a group that
// has no members and is no share group. The growth of the group must also fit into the memory that is left.
func (g *group) checkCopyWrite(w *copyWrite, fx *effects) error {
	if g.dead {
		return errNotAvailable
	}
	growth := w.growth(&g.offsets, &g.copies, g.freeMemory)
	changesLocalOffsets := slices.ContainsFunc(w.changes, func(c CopyChange) bool { return c.Action == CommitCopy })
	switch s := g.status(); {
	case changesLocalOffsets && s.kind == Share:
		return ErrShareGroup
	case changesLocalOffsets && s.state != Empty:
		return kerr.NonEmptyGroup
	case !g.freeMemory.admitGrowth(growth, fx):
		return errNotAvailable
	}
	return nil
}

// growth estimates how many bytes a write adds to the group's memory.
func (w *copyWrite) growth(local *offsets, copied *copies, free freeMemory) memorySize {
	growth := local.commitGrowth(&w.commit, free)
	for mirror, next := range w.settings {
		growth += next.memory() - copied.settings[mirror].memory()
	}
	for i := range w.changes {
		change := &w.changes[i]
		if change.Action != ForgetCopy {
			growth += change.Copy.memory()
		}
		if old, exists := copied.get(change.TopicPartition); exists {
			growth -= old.memory()
		}
	}
	return growth
}

// copiesWritten is called when a write has succeeded or failed. base is the first offset of its batch.
func (g *group) copiesWritten(now time.Time, w *copyWrite, base int64, err error, fx *effects) {
	g.copies.writing--
	g.offsets.commitWritten(&w.commit, base, err)
	if err != nil {
		w.err = err
	} else {
		w.apply(&g.offsets, &g.copies)
	}
	g.endIfUnused(now, fx)
	fx.Do(w)
}

func (w *copyWrite) apply(local *offsets, copied *copies) {
	for _, change := range w.changes {
		if change.deletesOffset() {
			local.remove(change.TopicPartition)
		}
		if change.Action == ForgetCopy {
			copied.remove(change.TopicPartition)
		} else {
			copied.put(change.TopicPartition, change.Copy)
		}
	}
	for mirror, next := range w.settings {
		copied.putSettings(mirror, next)
	}
}

// Size, Kind and AppendTo let the coordinator write a copyWrite to the log. Size is an upper bound in bytes.
func (w *copyWrite) Size() (n int) {
	n = w.commit.asWrite().Size()
	for i := range w.changes {
		n += w.changes[i].bytesInBatch(w.commit.Group)
	}
	for mirror, s := range w.settings {
		n += recordOverhead + len(w.commit.Group) + len(mirror) + int(s.memory()) // the settings take less space in a record than in memory
	}
	if w.metadata != nil {
		n += w.metadata.Size()
	}
	return n
}

// Kind returns the zero Kind: an ordinary write outside any transaction.
func (w *copyWrite) Kind() coordinator.Kind { return coordinator.Kind{} }

func (w *copyWrite) AppendTo(b *coordinator.BatchBuilder) {
	group, timeMS := w.commit.Group, w.commit.timeMS
	w.commit.asWrite().AppendTo(b)
	for _, change := range w.changes {
		if change.deletesOffset() {
			b.Key = appendOffsetKey(b.Key[:0], group, change.Topic, change.Partition)
			b.AddTombstone(timeMS)
		}
		b.Key = appendCopyKey(b.Key[:0], group, change.TopicPartition)
		if change.Action == ForgetCopy {
			b.AddTombstone(timeMS)
			continue
		}
		b.Value = appendCopyValue(b.Value[:0], change.Copy)
		b.Add(timeMS)
	}
	for mirror, s := range w.settings {
		b.Key = append(b.Key[:0], memberKey(keyCopiedSettings, group, mirror)...)
		if s == nil {
			b.AddTombstone(timeMS)
			continue
		}
		b.Value = appendCopiedSettings(b.Value[:0], s)
		b.Add(timeMS)
	}
	if w.metadata != nil {
		w.metadata.AppendTo(b)
	}
}
