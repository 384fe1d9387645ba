package commitlog

import (
	"context"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TestModelTransferred is TestModel while the log is transferred to another directory, again and again. When a
// future log is complete, it replaces the log. Kills, power losses and stops also hit the future log, and the next
// Transfer continues it.
func TestModelTransferred(t *testing.T) {
	eachSeed(t, 40, func(t *testing.T, seed uint64) {
		m := newModel(t, seed)
		m.beginTransfers()
		m.run(120)
	})
}

func (m *model) beginTransfers() {
	m.ok(m.mem.MkdirAll(futureDir, 0o755))
	m.ok(m.mem.SyncDir("/logs"))
	m.future = &modelTransfer{model: m}
	m.future.open(false)
}

const futureDir = "/logs/t-0.copy-future"

// modelTransfer is a future log of a model's log.
type modelTransfer struct {
	*model
	to       *Log
	transfer *Transfer

	point, pointStart, pointHW int64 // the entries in the checkpoint files of the future log's directory
}

func (c *modelTransfer) open(clean bool) {
	o := c.o
	o.FS, o.Dir, o.Clean = c.mem, futureDir, clean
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
	c.transfer, err = c.log.BeginTransfer(to)
	c.ok(err)
}

// step copies some bytes. Sometimes it makes the future log durable, or finishes it.
func (c *modelTransfer) step() {
	if c.rng.IntN(2) == 0 {
		return
	}
	_, done, err := c.transfer.Next(int32(c.rng.IntN(400)))
	c.ok(err)
	if c.rng.IntN(4) == 0 {
		c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
		c.point, c.pointStart, c.pointHW = c.to.Flusher.RecoveryPoint(), c.to.StartOffset(), c.to.HighWatermark()
	}
	if !done {
		return
	}
	c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
	c.ok(c.transfer.Finish(noCommit))
	c.note("replace the log by its future log")
	c.ok(checkInvariants(c.to))
	c.ok(c.log.Rename("/logs/t-0.old-delete"))
	c.ok(c.to.Rename("/logs/t-0"))
	c.ok(c.mem.SyncDir("/logs"))
	c.ok(c.to.Flusher.Sync(c.to.EndOffset()))
	c.log.Abandon()
	c.ok(c.mem.RemoveAll("/logs/t-0.old-delete"))
	c.ok(c.mem.MkdirAll(futureDir, 0o755))
	c.ok(c.mem.SyncDir("/logs"))
	c.log = c.to
	c.log.Metadata.onTruncate = c.o.OnTruncate
	c.model.point, c.model.pointStart, c.model.pointHW = c.log.Flusher.RecoveryPoint(), c.log.StartOffset(), c.log.HighWatermark()
	c.point, c.pointStart, c.pointHW = 0, 0, 0
	c.check()
	c.open(false)
}

// leave closes the future log before the model's log is closed or killed.
func (c *modelTransfer) leave(clean bool) {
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

// enter opens the future log again.
func (c *modelTransfer) enter(clean bool) {
	if c != nil {
		c.open(clean)
	}
}
