package main

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// The floor writes each batch that it acknowledges, and the consumers get each one.
func TestFloorServesCrowds(t *testing.T) {
	t.Run("with fetch sessions", func(t *testing.T) { testFloorServesCrowd(t, false) })
	t.Run("without fetch sessions", func(t *testing.T) { testFloorServesCrowd(t, true) })
}

func testFloorServesCrowd(t *testing.T, sessionless bool) {
	dir := t.TempDir()
	f, err := startFloor(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.stop()
	addr, err := f.put("crowd 4 false")
	if err != nil {
		t.Fatal(err)
	}
	c, err := openCrowd(crowdTopic{addr: addr, name: "t", ends: make([]int64, 4)}, crowdLoad{producers: 6, partitions: 4, wide: 2, consumers: 2, sessionless: sessionless, rate: 6000})
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	periods := 0
	latencies, err := c.atRate(func() bool { periods++; return periods <= 3 })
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

func TestFramesArriveInPieces(t *testing.T) {
	const stream = "\x00\x00\x00\x02ab\x00\x00\x00\x03cde"
	for cut := 1; cut < len(stream); cut++ {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		s := &frameSocket{fd: pair[0]}
		var got []string
		for _, piece := range []string{stream[:cut], stream[cut:]} {
			if err := send(pair[1], []byte(piece), 0); err != nil {
				t.Fatal(err)
			}
			if err := s.receive(make([]byte, 64), func(frame []byte) error { got = append(got, string(frame)); return nil }); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(got, []string{"ab", "cde"}) {
			t.Errorf("cut after %d bytes: the frames are %q", cut, got)
		}
		unix.Close(pair[0])
		unix.Close(pair[1])
	}
}
