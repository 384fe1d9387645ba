package controller

import (
	"bytes"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
)

// wholeState has the states of all partitions at one moment, encoded once. It is immutable. The outboxes share it, and it is freed when
// the last of them has sent it. The topics are hashed into buckets, each with a checksum, so that a broker is sent only the buckets in
// which it differs.
type wholeState struct {
	number     int64 // the controller numbers its state changes, and this state includes all up to this number
	partitions int
	buckets    []updatemetadata.Topics
	checksums  updatemetadata.Checksums // one for each bucket
	changes    []updatemetadata.Topics  // the partitions whose states brokers probably lack; each element fills one request
}

// encodeWholeState encodes the partitions that have a state and are not being deleted. It leaves out those in deferred, whose
// topic is still being created. changed selects the partitions for wholeState.changes.
func (s *shared) encodeWholeState(deferred map[*partition]bool, changed func(*partition) bool) *wholeState {
	buckets := 1
	if s.st.partitions > s.cfg.batchPartitions {
		buckets = min(len(s.st.topics), updatemetadata.MaxBuckets)
	}
	e := wholeStateEncoder{st: s.st, batchPartitions: s.cfg.batchPartitions, changed: changed, deferred: deferred}
	e.whole = &wholeState{number: s.st.updateNumber, checksums: make(updatemetadata.Checksums, buckets)}
	topics := make([][]*topic, buckets)
	for _, t := range s.st.topicsInOrder() {
		i := e.whole.checksums.Bucket(t.name)
		topics[i] = append(topics[i], t)
	}
	for _, inBucket := range topics {
		e.addBucket(inBucket)
	}
	return e.whole
}

// currentWholeState encodes the states of all partitions, except those of topics that are being deleted or are still being created.
func (t *term) currentWholeState() *wholeState {
	return t.encodeWholeState(t.creator.deferredSet(), noneChanged)
}

type wholeStateEncoder struct {
	st              *state
	batchPartitions int
	changed         func(*partition) bool
	deferred        map[*partition]bool
	whole           *wholeState

	// These are buffers for the current bucket, and for all and the changed partitions of the current topic.
	bucket          updatemetadata.Topics
	all, changeOnly updatemetadata.Partitions
}

func (e *wholeStateEncoder) addBucket(topics []*topic) {
	e.bucket.Reset()
	for _, t := range topics {
		e.addTopic(t)
	}
	bucket := e.bucket
	bucket.Bytes = bytes.Clone(bucket.Bytes) // the next bucket reuses the buffer
	e.whole.buckets = append(e.whole.buckets, bucket)
	e.whole.partitions += bucket.Partitions
}

func (e *wholeStateEncoder) addTopic(t *topic) {
	e.all.Reset()
	e.changeOnly.Reset()
	for _, p := range inOrder(t.partitions) {
		if !p.inUse() || e.deferred[p] {
			continue
		}
		described := e.st.describe(p)
		e.all.Add(&described)
		if e.changed(p) {
			e.changeOnly.Add(&described)
		}
	}
	if e.all.Count == 0 {
		return
	}
	start := len(e.bucket.Bytes)
	e.bucket.Add(t.name, t.id, e.all)
	e.whole.checksums.Add(t.name, e.bucket.Bytes[start:])
	if e.changeOnly.Count == 0 {
		return
	}
	w := e.whole
	if len(w.changes) == 0 || w.changes[len(w.changes)-1].Partitions >= e.batchPartitions {
		w.changes = append(w.changes, updatemetadata.Topics{})
	}
	w.changes[len(w.changes)-1].Add(t.name, t.id, e.changeOnly)
}

func noneChanged(*partition) bool { return false }
