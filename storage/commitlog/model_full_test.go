package commitlog

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// TestModelOnFullDisk is TestModel on a disk that is nearly full most of the time. An append
// that finds no space changes nothing. Data that is only in memory because the disk is full is
// written later, or is not needed after a crash. Truncation needs no space. A log that could
// not be opened or closed can be when there is space.
func TestModelOnFullDisk(t *testing.T) {
	eachSeed(t, 500, func(t *testing.T, seed uint64) {
		m := newModel(t, seed)
		m.scarce = true
		lowered := m.o.OnTruncate
		m.log.Metadata.onTruncate = func(protocol.TopicPartition) error {
			// A log that ends below its checkpointed start offset counts as lost.
			if m.pointStart <= m.log.EndOffset() && m.rng.IntN(3) == 0 {
				return vfs.ErrNoSpace
			}
			return lowered(m.o.Partition)
		}
		m.o.OnTruncate = m.log.Metadata.onTruncate
		for m.refused == 0 {
			m.run(80)
		}
	})
}

// plenty is more than the test writes.
const plenty = 1 << 30

// tighten leaves little free space, none, or enough.
func (m *model) tighten() {
	if !m.scarce || m.rng.IntN(4) != 0 {
		return
	}
	left := []int64{0, 0, 1, 2, 4, 30, plenty}[m.rng.IntN(7)] * 4096
	m.mem.SetCapacity(m.mem.Used() + left)
	m.note("room for %d", left)
}

// makeRoom frees space, as an operator would.
func (m *model) makeRoom() {
	m.mem.SetCapacity(m.mem.Used() + 1<<m.rng.IntN(20))
	m.note("room is made")
}

// noRoom reports whether err says that the disk is full. The log must still work then.
func (m *model) noRoom(err error) bool {
	if !m.scarce || !vfs.IsNoSpace(err) {
		return false
	}
	m.refused++
	m.note("no room")
	if !errors.Is(err, kerr.KafkaStorageError) {
		m.fatalf("no room is no storage error: %v", err)
	}
	return true
}

// checkTakenBack checks that a failed append leaves nothing in the file.
func (m *model) checkTakenBack() {
	s := m.log.segments.active()
	info, err := m.mem.Stat(s.file.path())
	m.ok(err)
	if info.Size() != s.size.Load() && !m.o.Config.Preallocate {
		m.fatalf("a failed append leaves %d bytes of file for %d of log", info.Size(), s.size.Load())
	}
}
