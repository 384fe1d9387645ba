package storage

import (
	"errors"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// The first start removes the clean-shutdown marker and ends before this is durable. After the second one, a
// power loss must not bring the marker back: the logs may be damaged.
func TestRemovedMarkerStaysAway(t *testing.T) {
	mem := vfstest.NewMem()
	faults := vfstest.NewFaults(mem)
	start := func() (*directory, bool, error) {
		d := newDirectory("/data", faults, 0, make(chan *directory, 1), slog.New(slog.DiscardHandler))
		if err := d.prepare(); err != nil {
			t.Fatal(err)
		}
		defer d.lock.Close()
		clean, err := d.consumeMarker()
		return d, clean, err
	}
	d, clean, err := start()
	if clean || err != nil {
		t.Fatalf("a new directory: clean %v, %v", clean, err)
	}
	if err := errors.Join(vfs.WriteFileAtomic(mem, d.join(metaFile), []byte("version=0\nbroker.id=1\n")), d.writeMarker()); err != nil {
		t.Fatal(err)
	}
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpSyncDir {
			return vfstest.ErrInjected
		}
		return nil
	})
	if _, _, err := start(); !errors.Is(err, vfstest.ErrInjected) {
		t.Fatalf("a start that cannot sync the directory: %v", err)
	}
	faults.Inject(nil)
	if _, clean, err := start(); clean || err != nil {
		t.Fatalf("the start after it: clean %v, %v", clean, err)
	}
	for seed := range uint64(50) {
		left := mem.Crash(rand.New(rand.NewPCG(seed, 0)))
		if _, err := left.Stat(d.join(cleanShutdownFile)); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("seed %d: after a power loss the marker is there again (%v)", seed, err)
		}
	}
}
