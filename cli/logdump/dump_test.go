package logdump

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

const (
	kafkaPartition = "../../storage/commitlog/testdata/kafka-3.9.2/golden-0"
	firstSegment   = "00000000000000000000.log"
)

// dump examines a path, and returns the totals and a line for each item.
func dump(t *testing.T, d Dump, path string) (Totals, []string) {
	t.Helper()
	var lines []string
	d.To, d.MaxBatch = math.MaxInt64, max(d.MaxBatch, 1<<20)
	d.Show = func(item Item) error {
		line := item.Type
		for _, f := range item.Fields {
			switch v := f.Value.(type) {
			case Content:
				f.Value = string(v)
			case map[string]any:
				encoded, _ := json.Marshal(v)
				f.Value = string(encoded)
			}
			line += fmt.Sprintf(" %s=%v", f.Name, f.Value)
		}
		lines = append(lines, line)
		return nil
	}
	if err := d.Path(path); err != nil {
		t.Fatal(err)
	}
	return d.Totals, lines
}

func has(lines []string, parts ...string) bool {
	return slices.ContainsFunc(lines, func(line string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

func write(t *testing.T, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func batchAt(t *testing.T, offset int64, key, value []byte) record.Batch {
	t.Helper()
	b := record.NewBuilder().SetBaseOffset(offset)
	b.Append(1000, key, value)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

func TestFilesOfKafka(t *testing.T) {
	for _, tt := range []struct {
		path, topic string
		want        []string
	}{
		{kafkaPartition, "", []string{"result=abort", "result=commit", "aborted producerId=", "producer producerId=", "time-entry ", "offset-entry "}},
		{"../../storage/testdata/kafka-0.10.2.2", "", []string{"format=0 compression=gzip", "format=1 compression=gzip"}},
		{"../../group/testdata/kafka-3.9.2/__consumer_offsets-0.log", "__consumer_offsets", []string{`"kind":"offset"`, `"kind":"classic-group"`, `"commitMs":1`}},
		{"../../txn/testdata/kafka-3.9.2/__transaction_state-0.log", "__transaction_state", []string{`"state":"PrepareCommit"`, `"transactionalId":`}},
	} {
		totals, lines := dump(t, Dump{Detail: Records, Topic: tt.topic}, tt.path)
		if totals.Damaged+totals.Unread > 0 || totals.Records == 0 {
			_, problems := dump(t, Dump{Topic: tt.topic}, tt.path)
			t.Errorf("%s: %+v\n%s", tt.path, totals, strings.Join(problems, "\n"))
		}
		for _, want := range tt.want {
			if !has(lines, want) {
				t.Errorf("%s: no line has %s", tt.path, want)
			}
		}
	}
}

// Whichever byte changes, the damage is found and the other batches are still shown.
func TestEachDamagedByte(t *testing.T) {
	var intact []byte
	for i := range int64(3) {
		intact = append(intact, batchAt(t, i, nil, fmt.Append(nil, "value-", i))...)
	}
	size, path := len(intact)/3, filepath.Join(t.TempDir(), firstSegment)
	for i := range size {
		for _, bit := range []byte{0x01, 0x80} {
			damaged := bytes.Clone(intact)
			damaged[size+i] ^= bit
			totals, lines := dump(t, Dump{Detail: Records}, write(t, path, damaged))
			isLeaderEpoch := i >= 12 && i < 16 // no checksum covers it
			if (totals.Damaged != 1) != isLeaderEpoch || !has(lines, "value=value-0") || !has(lines, "value=value-2") {
				t.Fatalf("bit %#x of byte %d:\n%s", bit, i, strings.Join(lines, "\n"))
			}
		}
	}
	for end := 2*size + record.LogOverhead; end < len(intact); end++ {
		if totals, lines := dump(t, Dump{}, write(t, path, intact[:end])); totals.Records != 2 || !has(lines, fmt.Sprint("position=", 2*size), "ends within a batch") {
			t.Fatalf("cut at %d: %q", end, lines)
		}
	}
	if totals, lines := dump(t, Dump{Detail: Batches}, write(t, path, append(intact, make([]byte, 200_000)...))); totals.Damaged > 0 || !has(lines, "unused", "bytes=200000") {
		t.Errorf("preallocated: %q", lines)
	}
}

// A power failure can leave zeros in place of batches. Only the last segment can be preallocated.
func TestZerosInAnOlderSegment(t *testing.T) {
	dir, first := t.TempDir(), batchAt(t, 0, nil, []byte("a"))
	older := write(t, filepath.Join(dir, firstSegment), slices.Concat(first, make([]byte, 100)))
	write(t, filepath.Join(dir, "00000000000000000002.log"), slices.Concat(batchAt(t, 2, nil, []byte("c")), make([]byte, 100)))
	for _, path := range []string{dir, older} {
		if totals, lines := dump(t, Dump{}, path); totals.Damaged != 1 || !has(lines, firstSegment, fmt.Sprint("position=", len(first)), "ends with zeros") {
			t.Errorf("%s: %q", path, lines)
		}
	}
}

// The records of a batch with a wrong checksum are still decoded, so the decoders get any bytes.
func TestRandomDamage(t *testing.T) {
	race.SkipSequential(t)
	random, path := rand.New(rand.NewPCG(1, 2)), filepath.Join(t.TempDir(), firstSegment)
	for file, topic := range map[string]string{
		kafkaPartition + "/" + firstSegment:                               "__share_group_state",
		"../../storage/testdata/kafka-0.10.2.2/format1-0/" + firstSegment: "",
		"../../group/testdata/kafka-3.9.2/__consumer_offsets-0.log":       "__consumer_offsets",
		"../../txn/testdata/kafka-3.9.2/__transaction_state-0.log":        "__transaction_state",
	} {
		intact, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for range 15 {
			damaged := bytes.Clone(intact[:min(len(intact), 8<<10)])
			for range len(damaged) / 50 {
				damaged[random.IntN(len(damaged))] = byte(random.IntN(1 << random.IntN(9)))
			}
			if totals, _ := dump(t, Dump{Detail: Records, Topic: topic}, write(t, path, damaged)); totals.Damaged == 0 {
				t.Fatalf("%s: no damage was found in %x", file, damaged)
			}
		}
	}
}

func TestDamagedIndexesAndSnapshots(t *testing.T) {
	for name, position := range map[string]int{
		"00000000000000000000.index": 7, "00000000000000000000.timeindex": 7, "00000000000000000038.txnindex": 20, "00000000000000000049.snapshot": 12,
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(kafkaPartition)); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		content[position] ^= 0x10
		write(t, filepath.Join(dir, name), content)
		if totals, lines := dump(t, Dump{}, dir); totals.Damaged != 1 || !has(lines, name) {
			t.Errorf("%s: %q", name, lines)
		}
	}
}

func TestRecordThatDoesNotFitItsTopic(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), firstSegment), batchAt(t, 0, []byte("\x00\x01short"), []byte("raw")))
	if totals, lines := dump(t, Dump{Detail: Records, Topic: "__consumer_offsets"}, path); totals.Damaged != 1 || !has(lines, "value=raw") || !has(lines, "is malformed") {
		t.Errorf("%q", lines)
	}
	if decoderOf("__consumer_offsets-7.0a1b-delete") == nil || decoderOf("__consumer_offsets-copy-0") != nil {
		t.Error("the name of a directory selects the wrong decoder")
	}
}

func TestMemoryIsBounded(t *testing.T) {
	race.SkipSequential(t)
	const size = 24 << 20
	lying := batchAt(t, 0, nil, []byte("a"))
	wire.PutInt32(lying[8:], size)
	b := record.NewBuilder().SetBaseOffset(2).SetCodec(record.Gzip, 1)
	b.Append(1000, nil, make([]byte, size))
	bomb, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	path := write(t, filepath.Join(t.TempDir(), firstSegment), slices.Concat(lying, batchAt(t, 1, nil, make([]byte, size)), bomb))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	totals, lines := dump(t, Dump{}, path)
	runtime.ReadMemStats(&after)
	if totals.Damaged != 1 || totals.Unread != 2 || after.TotalAlloc-before.TotalAlloc > size/2 {
		t.Errorf("%+v, %d bytes allocated: %q", totals, after.TotalAlloc-before.TotalAlloc, lines)
	}
}

func TestRecordsThatWereSetAside(t *testing.T) {
	const rest = "-7.00000000000000000005-5.20270101T184158.000Z.log"
	batch := batchAt(t, 5, []byte("\x00\x01short"), []byte("raw"))
	path := write(t, filepath.Join(t.TempDir(), "gracchus-aside.orders"+rest), batch)
	if totals, lines := dump(t, Dump{Detail: Records}, path); totals.problems() != 0 || !has(lines, "record", "offset=5", "value=raw") {
		t.Errorf("%q", lines)
	}
	path = write(t, filepath.Join(t.TempDir(), "gracchus-aside.__consumer_offsets"+rest), batch)
	if _, lines := dump(t, Dump{Detail: Records}, path); !has(lines, "is malformed") {
		t.Errorf("the name of the file selects no decoder: %q", lines)
	}
}
