package machine

import (
	"compress/gzip"
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// storedBatches reads a log that a broker has written; see testdata/README.md.
func storedBatches(t testing.TB) (batches []record.Batch) {
	t.Helper()
	file, err := os.Open("testdata/version-1.log.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(unzipped)
	if err != nil {
		t.Fatal(err)
	}
	if err := eachBatch(content, 0, func(b record.Batch) error { batches = append(batches, b); return nil }); err != nil {
		t.Fatal(err)
	}
	return batches
}

// worldWith returns a world with these batches. Its leader has not loaded them.
func worldWith(t testing.TB, batches []record.Batch) *world {
	w, last := newWorld(t, "route.out=go:out"), batches[len(batches)-1]
	w.log.batches, w.log.start, w.log.end = slices.Clone(batches), batches[0].BaseOffset(), last.NextOffset()
	w.now = last.MaxTimestamp()
	return w
}

func TestStoredLogOfVersion1(t *testing.T) {
	w := worldWith(t, storedBatches(t))
	w.load()
	w.wantPending(4)
	w.produce(decision("commit", "undecided"), decision("rollback", "committed"))
	w.pass(1000)
	w.now += day
	w.pass(1000)
	w.want("out", "undecided", "old timer", "new timer")
	w.want("failed", "too large for its target too-large small", "rollback committed conflict")
	w.want("checks")
	w.wantPending(0)
}

// FuzzLoad replaces the content of one control batch. A leader may refuse the log, but must not panic.
func FuzzLoad(f *testing.F) {
	stored := storedBatches(f)
	for i, b := range stored {
		if b.IsControl() {
			f.Add(uint(i), b.Payload())
		}
	}
	f.Fuzz(func(t *testing.T, i uint, payload []byte) {
		batches := slices.Clone(stored)
		i %= uint(len(batches))
		b := append(slices.Clone(batches[i][:record.HeaderSize]), payload...)
		const lengthAt, checksumAt = 8, 17
		binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-record.LogOverhead))
		binary.BigEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
		batches[i] = b
		w := worldWith(t, batches)
		w.log.committed = w.log.end
		m, err := Load(t.Context(), w.config(), w.now)
		for step := int64(0); err == nil && step < 3; step++ {
			m.SetProducerID(step)
			_, err = m.Step(w.now + step*day)
		}
	})
}
