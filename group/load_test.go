package group

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The log of a Kafka broker is loaded completely.
func TestLoadOfKafkasLog(t *testing.T) {
	var asItWas []record.Batch
	for rest := kafkaSegment(t); len(rest) > 0; {
		var b record.Batch
		var err error
		if b, rest, err = record.Next(rest); err != nil {
			t.Fatal(err)
		}
		asItWas = append(asItWas, b)
	}
	loadKafkasLog(t, asItWas)
}

// Kafka 0.10 and earlier wrote messages, which compaction keeps in their format.
func TestLoadOfOldFormats(t *testing.T) {
	for magic := range int8(2) {
		for _, codec := range []record.Codec{record.None, record.Gzip} {
			t.Run(fmt.Sprintf("format %d, %v", magic, codec), func(t *testing.T) {
				const together = 5
				var messages []byte
				var b *record.Builder
				n := 0
				end := func() {
					if b == nil {
						return
					}
					batch, err := b.Build()
					if err == nil {
						messages, err = record.DownConvert(messages, batch, magic, 0, 1<<30, 1<<20)
					}
					if err != nil {
						t.Fatal(err)
					}
					b = nil
				}
				eachRecord(t, kafkaSegment(t), func(_ record.Batch, r record.Record) {
					if b == nil {
						b = record.NewBuilder().SetBaseOffset(int64(n)).SetCodec(codec, record.DefaultLevel)
					}
					b.Append(1, r.Key, r.Value)
					if n++; n%together == 0 {
						end()
					}
				})
				end()
				var entries []record.Batch
				for rest := messages; len(rest) > 0; {
					var entry record.Batch
					var err error
					if entry, rest, err = record.NextEntry(rest); err != nil || entry.Magic() != magic {
						t.Fatalf("the next entry is %v, error %v; want format %d", entry, err, magic)
					}
					entries = append(entries, entry)
				}
				loadKafkasLog(t, entries)
				l := newLogLoader(&Limits{})
				entries[0][len(entries[0])-1] ^= 1
				if l.Replay.Add(entries[0]) == nil {
					t.Error("a damaged message was accepted")
				}
			})
		}
	}
}

// loadKafkasLog loads the records of kafkaSegment from entries of any format.
func loadKafkasLog(t *testing.T, entries []record.Batch) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		for _, entry := range entries {
			for n := range int32(2) { // of its groups each partition has some
				log.Put(n, entry)
			}
		}
		l := newLab(t, log, func(s *Settings) { s.LoadBufferBytes = 300 })
		defer l.stop()
		l.leads(0, 1)
		l.leads(1, 1)
		synctest.Wait()
		l.expect("simple", "orders-0=1 orders-1=1 orders-2=1")
		l.expect("dynamic", "orders-0=2 orders-1=4 orders-2=3")
		l.expect("static", "orders-0=2 orders-1=4 orders-2=3")
		l.expect("gone", "")
		var texts []string
		list, err := l.c.List()
		for _, g := range list {
			texts = append(texts, fmt.Sprintf("%s %q %v", g.Group, g.ProtocolType, g.State))
		}
		texts = slices.Compact(texts)
		if got := strings.Join(texts, ", "); err != nil || got != `dynamic "consumer" Empty, simple "" Empty, static "consumer" Stable` {
			t.Errorf("groups %s, error %v; want the three of the recording", got, err)
		}
		d, _ := l.c.Describe("static")
		if len(d.Members) != 1 || d.Members[0].ClientID != "café" || *d.Members[0].InstanceID != "instance-1" || d.Protocol != "range" {
			t.Fatalf("the static group is described as %+v", d)
		}
		is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: "static", MemberID: d.Members[0].ID, Generation: 1}), nil)
	})
}

// loaded returns the offsets that a loader finds in batches. A batch is an offset of group g
// ("t-0=1"), a tombstone ("-t-0") or a marker ("commit", "abort"). With "7:" before it, it
// belongs to the transaction of producer 7.
func loaded(t *testing.T, batches ...string) string {
	t.Helper()
	l := newLogLoader(&Limits{MaxSize: 10})
	for i, text := range batches {
		b := record.NewBuilder().SetBaseOffset(int64(i))
		if id, rest, ok := strings.Cut(text, ":"); ok {
			producer := int64(id[0] - '0')
			if rest == "commit" || rest == "abort" {
				m := record.EndTxnMarker(producer, 0, 0, rest == "commit", 1)
				m.SetBaseOffset(int64(i))
				l.add(m)
				continue
			}
			b.SetProducer(producer, 0, 0).SetTransactional(true)
			text = rest
		}
		name, deleted := strings.CutPrefix(text, "-")
		name, value, _ := strings.Cut(name, "=")
		tp, _ := protocol.ParseTopicPartitionDir(name)
		var bytes []byte
		if !deleted {
			v := OffsetValue{LeaderEpoch: -1, ExpireMS: NoExpiry}
			fmt.Sscan(value, &v.Offset)
			bytes = appendOffsetValue(nil, &v)
		}
		b.Append(1, appendOffsetKey(nil, "g", tp.Topic, tp.Partition), bytes)
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		l.add(batch)
	}
	g := l.Finish(epoch)["g"]
	if g == nil {
		return ""
	}
	var texts []string
	for tp, o := range g.offsets.committed.all() {
		texts = append(texts, fmt.Sprintf("%v=%d", tp, o.Offset))
	}
	for id, pending := range g.offsets.transactions {
		for tp, o := range pending.offsets {
			texts = append(texts, fmt.Sprintf("%d:%v=%d", id, tp, o.Offset))
		}
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}

func TestLoadOfTransactions(t *testing.T) {
	for _, c := range []struct {
		log  []string
		want string
	}{
		{[]string{"t-0=1", "t-0=2", "t-1=3", "-t-1"}, "t-0=2"},
		{[]string{"t-0=1", "-t-0"}, ""},
		{[]string{"7:t-0=1"}, "7:t-0=1"},
		{[]string{"7:t-0=1", "7:t-0=2", "8:t-1=1", "7:commit"}, "8:t-1=1 t-0=2"},
		{[]string{"t-0=5", "7:t-0=1", "7:abort"}, "t-0=5"},
		{[]string{"7:t-0=1", "t-0=5", "7:commit"}, "t-0=5"}, // the later append counts
		{[]string{"t-0=5", "7:t-0=1", "-t-0", "7:commit"}, ""},
		{[]string{"8:commit"}, ""},
	} {
		if got := loaded(t, c.log...); got != c.want {
			t.Errorf("%v: %q, want %q", c.log, got, c.want)
		}
	}
}

// Records that are not understood are skipped. A damaged batch ends the load.
func TestLoadOfStrangeRecords(t *testing.T) {
	offset := appendOffsetValue(nil, &OffsetValue{Offset: 1, LeaderEpoch: -1, ExpireMS: NoExpiry})
	b := record.NewBuilder()
	b.Append(1, appendOffsetKey(nil, "g", "t", 0), offset)
	b.Append(1, []byte{0, 3, 0, 1, 'g'}, []byte{0, 0})
	b.Append(1, appendOffsetKey(nil, "g", "t", 1), []byte{0, 9})
	b.Append(1, appendGroupKey(nil, "g"), []byte{0, 3})
	b.Append(1, nil, offset)
	b.Append(1, []byte{0, 1, 0}, offset)
	b.Append(1, appendOffsetKey(nil, "g", "t", 2), offset)
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	l := newLogLoader(&Limits{MaxSize: 10})
	l.add(batch)
	if g := l.groups["g"]; l.Skipped != 5 || g.offsets.len() != 2 || g.membership != nil || l.FirstSkipped == nil {
		t.Errorf("%d records skipped, group %+v, first reason %v; want 5 skipped and two offsets", l.Skipped, g, l.FirstSkipped)
	}
	batch[len(batch)-10] ^= 1 // in the last offset
	if l.Replay.Add(batch) == nil {
		t.Error("a damaged batch was accepted")
	}
}

// Deleted groups and offsets take no memory during a load.
func TestLoadHoldsLiveKeysOnly(t *testing.T) {
	l := newLogLoader(&Limits{MaxSize: 10})
	value := appendOffsetValue(nil, &OffsetValue{ExpireMS: NoExpiry})
	meta := appendGroupMetadataValue(nil, &groupMetadataValue{protocolType: "consumer"})
	for i := range 1000 {
		b := record.NewBuilder()
		group := fmt.Sprint("g", i)
		b.Append(1, appendOffsetKey(nil, group, "t", 0), value)
		b.Append(1, appendGroupKey(nil, group), meta)
		b.Append(1, appendOffsetKey(nil, group, "t", 0), nil)
		b.Append(1, appendGroupKey(nil, group), nil)
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		l.add(batch)
	}
	if len(l.groups) != 0 || l.offsets != 0 || len(l.topics) != 1 {
		t.Errorf("%d groups, %d offsets, %d topics are left; want 0, 0 and 1", len(l.groups), l.offsets, len(l.topics))
	}
}
