package remote

import (
	"archive/zip"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

const kafkasPartitions = 5

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func kafkasFile(name string) []byte {
	archive := must(zip.OpenReader("testdata/kafka-3.9.2.zip"))
	defer archive.Close()
	return must(fs.ReadFile(archive, name))
}

// kafkasValues returns the values that Kafka has written to __remote_log_metadata, partition by partition.
func kafkasValues(t testing.TB) (values [][]byte) {
	for partition := range kafkasPartitions {
		for log := kafkasFile(fmt.Sprintf("logs/__remote_log_metadata-%d/%020d.log", partition, 0)); len(log) > 0; {
			batch, rest, err := record.Next(log)
			if err != nil {
				t.Fatal(err)
			}
			for r, err := range batch.Records(1 << 20) {
				values = append(values, slices.Clone(must(r, err).Value))
			}
			log = rest
		}
	}
	return values
}

// description is a line of expected/metadata.jsonl.
type description struct {
	MetadataPartition, Partition, Broker, Size int32
	Topic, TopicID, SegmentID, Custom          string
	Start, End, MaxTimestamp, EventTimestamp   int64
	Epochs                                     [][2]int64
	State                                      State
}

func describe(r Record) description {
	d := description{
		MetadataPartition: MetadataPartition(*r.Partition, kafkasPartitions), Partition: r.Partition.Partition, Broker: r.Broker, Size: r.Size,
		Topic: r.Partition.Topic, TopicID: r.Partition.TopicID.String(), SegmentID: r.ID.String(), Custom: hex.EncodeToString(r.Custom),
		Start: r.Start, End: r.End, MaxTimestamp: r.MaxTimestamp, EventTimestamp: r.EventTimestamp, State: r.State,
	}
	for _, e := range r.Epochs {
		d.Epochs = append(d.Epochs, [2]int64{int64(e.Epoch), e.Start})
	}
	return d
}

func TestKafkasRecords(t *testing.T) {
	values, lines := kafkasValues(t), slices.Collect(bytes.Lines(kafkasFile("expected/metadata.jsonl")))
	if len(values) != 52 || len(lines) != 52 {
		t.Fatalf("got %d values and %d lines, want 52", len(values), len(lines))
	}
	for i, value := range values {
		var want description
		if err := json.Unmarshal(lines[i], &want); err != nil {
			t.Fatal(err)
		}
		buffer := slices.Clone(value)
		r := must(Decode(buffer))
		clear(buffer) // the record must not refer to it
		if got := describe(r); !reflect.DeepEqual(got, want) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
		ours := Added(&r.Segment)
		if r.State != CopyStarted {
			ours = Updated(&r.Segment, r.State, r.Broker, r.EventTimestamp)
		}
		if got := ours.Encode(); !bytes.Equal(got, value) {
			t.Errorf("got  %x\nwant %x", got, value)
		}
		for n := range value {
			if _, err := Decode(value[:n]); err == nil {
				t.Errorf("accepted the first %d bytes of %x", n, value)
			}
		}
	}
}

// TestKafkasRecords checks the choice among 5 partitions. Kafka's default is 50.
func TestMetadataPartition(t *testing.T) {
	values := kafkasValues(t)
	p := *must(Decode(values[len(values)-1])).Partition
	for partition, want := range []int32{42, 11} {
		p.Partition = int32(partition)
		if got := MetadataPartition(p, 50); got != want {
			t.Errorf("%v gets %d, want %d", p, got, want)
		}
	}
}

func TestDecodeRefusesImpossibleRecords(t *testing.T) {
	for name, change := range map[string]func(*Record){
		"negative start":   func(r *Record) { r.Start = -1 },
		"end before start": func(r *Record) { r.End = 9 },
		"no next offset":   func(r *Record) { r.End = math.MaxInt64 },
		"negative size":    func(r *Record) { r.Size = -1 },
		"no epochs":        func(r *Record) { r.Epochs = nil },
		"negative epoch":   func(r *Record) { r.Epochs[0].Epoch = -1 },
		"repeated epoch":   func(r *Record) { r.Epochs[1].Epoch = 1 },
		"falling offsets":  func(r *Record) { r.Epochs[1].Start = 9 },
		"unknown state":    func(r *Record) { r.State = DeleteFinished + 1 },
		"negative state":   func(r *Record) { r.State = -1 },
	} {
		r := Added(segmentOf(10, 19, Epoch{1, 10}, Epoch{2, 15}))
		change(&r)
		if _, err := Decode(r.Encode()); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDecodeChecksTheType(t *testing.T) {
	values := kafkasValues(t)
	added, updated := values[0], values[1]
	for name, c := range map[string]struct {
		value []byte
		at    int
		to    byte
		want  error
	}{
		"later header":       {added, 0, 2, wire.ErrMalformed},
		"unknown type":       {updated, 1, 4, wire.ErrMalformed},
		"later version":      {added, 2, 1, wire.ErrMalformed},
		"partition deletion": {added, 1, 2, ErrUnusedType},
		"snapshot":           {added, 1, 3, ErrUnusedType},
		"added as finished":  {added, len(added) - 2, 1, wire.ErrMalformed},
		"updated to started": {updated, len(updated) - 2, 0, wire.ErrMalformed},
	} {
		value := slices.Clone(c.value)
		value[c.at] = c.to
		if _, err := Decode(value); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestDecodeSortsEpochsAndSkipsTags(t *testing.T) {
	want := Added(segmentOf(10, 19, Epoch{2, 15}, Epoch{1, 10}))
	want.Custom = []byte{} // not null
	value := want.Encode()
	value = append(value[:len(value)-1], 1, 0, 1, 1) // Kafka 4's tag for "no transaction index"
	slices.Reverse(want.Epochs)
	if got := must(Decode(value)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	for _, value := range kafkasValues(f) {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		r, err := Decode(value)
		if err != nil {
			return
		}
		if again, err := Decode(r.Encode()); err != nil || !reflect.DeepEqual(again, r) {
			t.Fatalf("%#v became %#v (%v)", r, again, err)
		}
		if r.State != CopyStarted {
			return
		}
		table, l := tableOf(&r.Segment), r.lineage()
		if got := table.FirstMissing(l, table.FirstPresent(l, 0)); got != l.End {
			t.Errorf("%#v lacks offset %d", r, got)
		}
	})
}
