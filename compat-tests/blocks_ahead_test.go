package compat

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// On ext4, a segment with large batches has blocks after its end. The start after kill -9 frees them, and
// so does a clean stop. Neither changes the segment's records, size or modification time.
func TestCrashFreesBlocksAhead(t *testing.T) {
	dir := filepath.Join(harness.StartDisk(t, 128).Dir, "data")
	b := harness.StartGracchus(t, harness.Options{Dirs: []string{dir}})
	createTopic(t, b, "large", 1, nil)
	segment := func() (info os.FileInfo, unused int64) {
		info, err := os.Stat(filepath.Join(dir, "large-0", "00000000000000000000.log"))
		if err != nil {
			t.Fatal(err)
		}
		return info, info.Sys().(*syscall.Stat_t).Blocks*512 - info.Size()
	}
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i + 1)}, 500_000) }
	records := 0
	produceUntilAhead := func() os.FileInfo {
		client := franz(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
		for records < 60 {
			if err := client.ProduceSync(within(t, time.Minute), &kgo.Record{Topic: "large", Value: value(records)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			records++
			if info, unused := segment(); unused > 1<<20 {
				return info
			}
		}
		t.Fatalf("the segment has no blocks ahead after %d records", records)
		return nil
	}
	checkFreed := func(when string, before os.FileInfo) {
		after, unused := segment()
		if unused > 64<<10 {
			t.Errorf("%s: the segment keeps %d unused bytes", when, unused)
		}
		if after.Size() != before.Size() || after.ModTime().Sub(before.ModTime()).Abs() > time.Microsecond {
			t.Errorf("%s: the segment has %d bytes from %v, want %d from %v", when, after.Size(), after.ModTime(), before.Size(), before.ModTime())
		}
	}

	before := produceUntilAhead()
	b.Kill()
	b = harness.StartGracchus(t, b.Options)
	checkFreed("after kill -9", before)

	before = produceUntilAhead()
	b.StopCleanly(t)
	checkFreed("after a clean stop", before)

	b = harness.StartGracchus(t, b.Options)
	for i, r := range readPartition(within(t, time.Minute), t, b, "large", 0, records) {
		if !bytes.Equal(r.Value, value(i)) {
			t.Errorf("record %d has another value", i)
		}
	}
	b.StopCleanly(t)
}
