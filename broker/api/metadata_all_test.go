package api

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// manyTopics is a cluster with three brokers, and topics of ten partitions.
type manyTopics struct {
	*cluster.View
	brokers []cluster.Broker
	epoch   int32
}

func newManyTopics(topics int) *manyTopics {
	c := &manyTopics{View: cluster.NewView()}
	for id := range int32(3) {
		c.brokers = append(c.brokers, cluster.Broker{ID: id, Endpoints: []cluster.Endpoint{{Listener: "PLAINTEXT", Host: "host", Port: 9092}}})
	}
	c.lead(0, topics, 1)
	return c
}

// lead gives all partitions of some topics a leader, in a new epoch.
func (c *manyTopics) lead(first, end int, leader int32) {
	c.epoch++
	u := cluster.Update{Brokers: slices.Clone(c.brokers)}
	for i := first; i < end; i++ {
		t := cluster.TopicUpdate{Name: fmt.Sprint("topic-", i)}
		copy(t.ID[:], fmt.Sprintf("%016d", i))
		for n := range int32(10) {
			t.Partitions = append(t.Partitions, cluster.Partition{
				ID: n, Leader: leader, LeaderEpoch: c.epoch, PartitionEpoch: c.epoch, Replicas: []int32{0, 1, 2}, ISR: []int32{0, 1, 2},
			})
		}
		u.Topics = append(u.Topics, t)
	}
	c.Apply(u)
}

// someTopics returns a client that may read the topics whose names have a prefix.
func someTopics(prefix string) acl.Subject {
	user := protocol.User("u")
	return acl.NewSnapshot(acl.Policy{}).With(map[acl.Pattern][]acl.Entry{
		{Type: acl.Topic, Kind: acl.Prefixed, Name: prefix}: {{Principal: user, Host: acl.Any, Operation: acl.Read, Permission: acl.Allow}},
	}).Subject(user, "host")
}

func writerOf(version int16, operations bool) *metadataWriter {
	return &metadataWriter{listener: "PLAINTEXT", version: version, flexible: version >= 9, topicOperations: operations}
}

// sendAll reads the topics of a response in pieces, as the server does, and releases them.
func sendAll(to io.Writer, topics *allTopics, size int, piece []byte) error {
	defer topics.Release()
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, io.NewSectionReader(topics, 0, int64(size)), piece)
	return err
}

// expectTopics compares a response with the topics of its snapshot, encoded one by one.
func expectTopics(t *testing.T, w *metadataWriter, topics *allTopics, size int) {
	t.Helper()
	var want []byte
	count := 0
	for _, block := range topics.toSend.Load().blocks {
		for i := 0; block != nil && i < len(block.topics); i++ {
			topic, _ := w.snapshot.Topic(block.topics[i].Name)
			count++
			allowed := topics.subject.Allowed(acl.Topic, topic.Name)
			if !allowed.Has(acl.Describe) {
				continue
			}
			want = w.topic(want, topic)
			if w.topicOperations {
				want = w.appendTopicTail(want[:len(want)-len(w.appendTopicTail(nil, 0))], int32(allowed.Supported(acl.Topic)))
			}
		}
	}
	var got bytes.Buffer
	err := sendAll(&got, topics, size, make([]byte, 97))
	if err != nil || count != w.snapshot.TopicCount() || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("v%d: %d bytes from %d topics, error %v; want %d other bytes from %d", w.version, got.Len(), count, err, len(want), w.snapshot.TopicCount())
	}
}

// A response has the topics of its snapshot that the client may describe, also if the cluster changes while it is sent,
// and if the cache is too small for it.
func TestAllTopicsFromTheCache(t *testing.T) {
	for _, limit := range []int64{1 << 20, 10 << 10} {
		c := newManyTopics(600)
		cache := NewMetadataCache(c.View, limit)
		for i, change := range []func(){
			func() { c.lead(5, 6, 2) },
			func() { c.lead(7, 8, cluster.LeaderDuringDelete) },
			func() { c.lead(600, 601, 0) },
			func() { c.brokers = c.brokers[:1]; c.lead(0, 0, 0) }, // the leader of the others is gone
			func() {},
		} {
			for _, subject := range []acl.Subject{someTopics("topic-1"), acl.Unrestricted, someTopics("none")} {
				w := writerOf([]int16{12, 8, 0, 13, 12}[i], i < 2)
				topics, size := cache.open(w, subject)
				if subject.Unrestricted() {
					change()
					next := writerOf(12, false)
					newer, newSize := cache.open(next, subject)
					expectTopics(t, next, newer, newSize)
				}
				expectTopics(t, w, topics, size)
			}
		}
		if u := cache.Budgets()[0]; u.Used > limit || len(cache.sending) > 0 {
			t.Errorf("the cache has %d of %d bytes, and %d responses", u.Used, limit, len(cache.sending))
		}
	}
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Clients share the encoded topics whatever their rights are, and a change encodes only its block again.
func TestMetadataIsEncodedOnce(t *testing.T) {
	c := newManyTopics(2000)
	cache, piece := NewMetadataCache(c.View, 1<<30), make([]byte, 64<<10)
	ask := func(subject acl.Subject) (size int) {
		topics, size := cache.open(writerOf(12, false), subject)
		if err := sendAll(io.Discard, topics, size, piece); err != nil {
			t.Fatal(err)
		}
		return size
	}
	size := uint64(ask(acl.Unrestricted))
	for _, subject := range []acl.Subject{acl.Unrestricted, someTopics("topic-1")} {
		if n := allocatedBy(func() { ask(subject) }); n > size/20 {
			t.Errorf("a response allocates %d bytes, and all metadata has %d", n, size)
		}
	}
	c.lead(5, 6, 2)
	if n := allocatedBy(func() { ask(acl.Unrestricted) }); n > size/10 {
		t.Errorf("a response after one change allocates %d bytes, and all metadata has %d", n, size)
	}
}

// A client that does not read its response cannot keep an old state of the cluster in memory for long.
func TestSlowClientLosesOldMetadata(t *testing.T) {
	c := newManyTopics(10)
	cache := NewMetadataCache(c.View, 1<<20)
	slow, _ := cache.open(writerOf(12, false), acl.Unrestricted)
	defer slow.Release()
	for i, want := range []error{nil, errMetadataOutdated} {
		for range 1 + i {
			c.lead(0, 10, 2)
			other, _ := cache.open(writerOf(12, false), acl.Unrestricted)
			other.Release()
		}
		if _, err := slow.ReadAt(make([]byte, 10), 0); !errors.Is(err, want) {
			t.Errorf("after change %d: %v, want %v", i, err, want)
		}
	}
}

func BenchmarkAllMetadata(b *testing.B) {
	for _, topics := range []int{1000, 5000, 100_000} {
		c := newManyTopics(topics)
		cache, piece := NewMetadataCache(c.View, 96<<20), make([]byte, 64<<10)
		run := func(name string, subject acl.Subject, before func()) {
			b.Run(fmt.Sprintf("%d partitions, %s", 10*topics, name), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					before()
					all, size := cache.open(writerOf(12, false), subject)
					b.SetBytes(int64(size))
					if err := sendAll(io.Discard, all, size, piece); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("all encoded anew", acl.Unrestricted, func() { cache = NewMetadataCache(c.View, 96<<20) })
		run("kept", acl.Unrestricted, func() {})
		run("with ACLs", someTopics("topic-"), func() {})
		run("after one change", acl.Unrestricted, func() { c.lead(5, 6, 2) })
	}
}
