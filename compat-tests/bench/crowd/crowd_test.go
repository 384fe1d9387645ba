package crowd

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
)

// The floor writes each batch that it acknowledges, and the consumers get each one.
func TestFloorServesCrowds(t *testing.T) {
	t.Run("with fetch sessions", func(t *testing.T) { testFloorServesCrowd(t, false) })
	t.Run("without fetch sessions", func(t *testing.T) { testFloorServesCrowd(t, true) })
}

func testFloorServesCrowd(t *testing.T, sessionless bool) {
	dir := t.TempDir()
	f, err := floor.Start(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	addr, err := f.Ask("crowd 4 false")
	if err != nil {
		t.Fatal(err)
	}
	c, err := Open(Topic{Addr: addr, Name: "t", Ends: make([]int64, 4)},
		Load{Producers: 6, Partitions: 4, Wide: 2, Consumers: 2, Sessionless: sessionless, Rate: 6000})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	periods := 0
	latencies, err := c.AtRate(func() bool { periods++; return periods <= 3 })
	if err != nil || len(latencies) != 18 || c.acknowledged != 36 || c.consumed != 36 {
		t.Fatalf("%d answers, %d batches acknowledged and %d consumed, error %v; want 18, 36 and 36", len(latencies), c.acknowledged, c.consumed, err)
	}
	stored, err := os.ReadFile(filepath.Join(dir, "partition-3"))
	if err != nil {
		t.Fatal(err)
	}
	if n, err := countBatches(stored, new(int64)); n != 9 || err != nil {
		t.Errorf("a partition has %d batches, error %v; want 9", n, err)
	}
}

func TestConsumersNoticeGapsAndDuplicates(t *testing.T) {
	for second, good := range map[uint64]bool{0: false, crowdRecords: true, 2 * crowdRecords: false} {
		batch := smallRecords()
		records := bytes.Repeat(batch, 2)
		binary.BigEndian.PutUint64(records[len(batch):], second)
		if _, err := countBatches(records, new(int64)); (err == nil) != good {
			t.Errorf("the second batch begins at %d: error %v", second, err)
		}
	}
}

func TestMain(m *testing.M) { benchtest.Main(m) }
