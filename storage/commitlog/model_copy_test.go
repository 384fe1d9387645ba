package commitlog

import (
	"context"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestModelCopied is TestModel while the log is copied to another directory, again and again. When a
// copy is complete, it replaces the log. Kills, power losses and stops also hit the copy, and the next
// Copy continues it.
func TestModelCopied(t *testing.T) {
	eachSeed(t, 40, func(t *testing.T, seed uint64) {
		m := newModel(t, seed)
		m.beginCopies()
		m.run(120)
	})
}

func (m *model) beginCopies() {
	m.ok(m.mem.MkdirAll(copyDir, 0o755))
	m.ok(m.mem.SyncDir("/logs"))
	m.copied = &modelCopy{model: m}
	m.copied.open(false)
}

const copyDir = "/logs/t-0.copy-future"

// modelCopy is a copy of a model's log.
type modelCopy struct {
	*model
	to   *Log
	copy *Copy

	point, pointStart, pointHW int64 // the entries in the checkpoint files of the copy's directory
}

func (c *modelCopy) open(clean bool) {
	o := c.o
	o.FS, o.Dir, o.Clean = c.mem, copyDir, clean
	o.RecoveryPoint, o.StartOffset, o.HighWatermark = c.point, c.pointStart, c.pointHW
	o.OnTruncate = func(protocol.TopicPartition) error {
		c.point, c.pointStart = min(c.point, c.to.Flusher.RecoveryPoint()), c.savedStart(c.pointStart, c.to)
		return nil
	}
	to, err := Open(o)
	c.ok(err)
	c.to = to
	c.t.Cleanup(to.Abandon)
	c.point, c.pointStart = min(c.point, to.Flusher.RecoveryPoint()), min(c.pointStart, to.StartOffset())
	// Before anything is appended to the log: in a single broker the leader epoch stays the same after
	// a power loss.
	c.copy, err = c.log.BeginCopy(to)
	c.ok(err)
}

// step copies some bytes. Sometimes it makes the copy durable, or finishes it.
func (c *modelCopy) step() {
	if c.rng.IntN(2) == 0 {
		return
	}
	_, done, err := c.copy.Next(int32(c.rng.IntN(400)))
	c.ok(err)
	if c.rng.IntN(4) == 0 {
		c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
		c.point, c.pointStart, c.pointHW = c.to.Flusher.RecoveryPoint(), c.to.StartOffset(), c.to.HighWatermark()
	}
	if !done {
		return
	}
	c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
	c.ok(c.copy.Finish(noCommit))
	c.note("replace the log by its copy")
	c.ok(checkInvariants(c.to))
	c.ok(c.log.Rename("/logs/t-0.old-delete"))
	c.ok(c.to.Rename("/logs/t-0"))
	c.ok(c.mem.SyncDir("/logs"))
	c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
	c.log.Abandon()
	c.ok(c.mem.RemoveAll("/logs/t-0.old-delete"))
	c.ok(c.mem.MkdirAll(copyDir, 0o755))
	c.ok(c.mem.SyncDir("/logs"))
	c.log = c.to
	c.log.Metadata.onTruncate = c.o.OnTruncate
	c.model.point, c.model.pointStart, c.model.pointHW = c.log.Flusher.RecoveryPoint(), c.log.StartOffset(), c.log.HighWatermark()
	c.point, c.pointStart, c.pointHW = 0, 0, 0
	c.check()
	c.open(false)
}

// leave closes the copy before the model's log is closed or killed.
func (c *modelCopy) leave(clean bool) {
	switch {
	case c == nil:
		return
	case clean:
		c.ok(c.to.Close(context.Background()))
		c.point, c.pointStart, c.pointHW = c.to.Flusher.RecoveryPoint(), c.to.StartOffset(), c.to.HighWatermark()
	default:
		c.to.Abandon()
	}
}

// enter opens the copy again.
func (c *modelCopy) enter(clean bool) {
	if c != nil {
		c.open(clean)
	}
}
