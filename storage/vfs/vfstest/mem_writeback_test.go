package vfstest_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A file gets one byte in each second of a minute, and is never synced.
func TestWriteBackOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		written := vfstest.NewMem()
		f, err := written.OpenFile("log", os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		for i := range int64(60) {
			time.Sleep(time.Second)
			if _, err := f.WriteAt([]byte("x"), i); err != nil {
				t.Fatal(err)
			}
		}
		least := 60
		for seed := range uint64(500) {
			rng := rand.New(rand.NewPCG(seed, 0))
			disk := written.Kill()
			disk.WriteBackOld(rng, 30*time.Second)
			kept, err := vfs.ReadFile(disk.Crash(rng), "log", 100)
			if err != nil {
				t.Fatal(err)
			}
			least = min(least, len(kept)-len(bytes.TrimLeft(kept, "x")))
		}
		if least != 30 {
			t.Errorf("the worst crash has kept the first %d bytes, want 30", least)
		}
	})
}
