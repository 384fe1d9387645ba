package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// within waits until a condition holds, at most for limit. It records how long this took.
func (s *simulation) within(limit time.Duration, what string, is func() bool) bool {
	return s.withinEvery(20*time.Millisecond, limit, what, is)
}

// withinEvery is the interval between two checks.
func (s *simulation) withinEvery(interval, limit time.Duration, what string, is func() bool) bool {
	began := time.Now()
	for !is() {
		if time.Since(began) > limit {
			s.seen.bad("%s: not within %v", what, limit)
			s.noteViews()
			return false
		}
		time.Sleep(interval)
	}
	s.note("%s after %v", what, time.Since(began))
	return true
}

// noteViews records what the brokers return.
func (s *simulation) noteViews() {
	for _, m := range s.brokers {
		b := m.broker()
		if b == nil {
			s.note("broker %d does not run", m.id)
			continue
		}
		epoch, active := b.parts.controller.Active()
		s.note("broker %d: controller %v (epoch %d), registered in epoch %d", m.id, active, epoch, b.parts.registration.Epoch())
		for _, p := range s.replicated {
			if found, ok := b.parts.view.Snapshot().Partition(p); ok {
				s.note("  partition %v: leader %d in epoch %d, in sync %v, version %d, %d bytes here", p, found.Leader, found.LeaderEpoch, found.ISR, found.PartitionEpoch, len(logOf(m.disk, p)))
			}
		}
	}
}

// everywhere reports whether the condition holds for every partition on all brokers.
func (s *simulation) everywhere(is func(*cluster.Partition) bool) bool { return s.others(nil, is) }

// others is everywhere without one broker.
func (s *simulation) others(except *simBroker, is func(*cluster.Partition) bool) bool {
	for _, m := range s.brokers {
		if m != except && !m.says(is) {
			return false
		}
	}
	return true
}

func (b *simBroker) says(is func(*cluster.Partition) bool) bool {
	running := b.broker()
	if running == nil {
		return false
	}
	for _, p := range b.s.replicated {
		if found, ok := running.parts.view.Snapshot().Partition(p); !ok || !is(found) {
			return false
		}
	}
	return true
}

func led(p *cluster.Partition) bool    { return p.Leader > 0 }
func inSync(p *cluster.Partition) bool { return p.Leader > 0 && len(p.ISR) == len(p.Replicas) }

// settled waits until the cluster has recovered from all faults.
func (s *simulation) settled() bool {
	return s.within(startLimit, "all brokers run", func() bool {
		for _, b := range s.brokers {
			if b.broker() == nil {
				return false
			}
		}
		return true
	}) &&
		s.within(simSessionTimeout+3*time.Second, "leaders everywhere", func() bool { return s.everywhere(led) }) &&
		s.within(time.Minute, "all replicas in sync", func() bool { return s.everywhere(inSync) })
}

// startLimit is how long the restart of a broker may take. It may have to wait until its last
// session expires.
const startLimit = 30 * time.Second

// compare checks that all replicas have what the consumers have read, and all acknowledged records
// of the producers.
func (s *simulation) compare(producers []*simProducer, consumers []*simConsumer) {
	for p, c := range consumers {
		for _, b := range s.brokers {
			log := logOf(b.disk, simPartition(int32(p)))
			if at, same := sameBatches(c.bytes, log); !same {
				s.seen.bad("partition %d: the replica of broker %d (%d bytes) is not what a consumer has read (%d bytes), from offset %d on", p, b.id, len(log), len(c.bytes), at)
			}
		}
		s.checkEpochs(int32(p), c.bytes)
		s.checkRecords(int32(p), c.bytes, producers)
	}
}

// compareOffsets checks that the replicas of __consumer_offsets have the same last record for each
// key. Earlier records can differ, because each broker compacts its own log.
func (s *simulation) compareOffsets() {
	for p := range int32(simOffsetsPartitions) {
		first := s.lastRecords(s.brokers[0], simOffsetsPartition(p))
		for _, b := range s.brokers[1:] {
			if other := s.lastRecords(b, simOffsetsPartition(p)); !maps.Equal(first, other) {
				s.seen.bad("%v: the replicas of brokers 1 and %d have not the same last records: %q and %q", simOffsetsPartition(p), b.id, first, other)
			}
		}
	}
}

// lastRecords returns the offset and value of the last record for each key, without tombstones.
func (s *simulation) lastRecords(b *simBroker, tp protocol.TopicPartition) map[string]string {
	last := map[string]string{}
	for log := logOf(b.disk, tp); len(log) > 0; {
		var batch record.Batch
		var err error
		if batch, log, err = record.Next(log); err != nil {
			s.seen.bad("%v on broker %d: %v", tp, b.id, err)
			break
		}
		for r, err := range batch.Records(1 << 20) {
			switch {
			case err != nil:
				s.seen.bad("%v on broker %d, offset %d: %v", tp, b.id, batch.BaseOffset(), err)
			case r.Value == nil:
				delete(last, string(r.Key))
			default:
				last[string(r.Key)] = fmt.Sprintf("%d %x", batch.Offset(r), r.Value)
			}
		}
	}
	return last
}

// logOf returns the content of a replica's log.
func logOf(disk *vfstest.Mem, partition protocol.TopicPartition) []byte {
	dir := path.Join("/a", partition.String())
	entries, err := disk.ReadDir(dir)
	if err != nil {
		dir = path.Join("/b", partition.String())
		entries, err = disk.ReadDir(dir)
	}
	if err != nil {
		return nil
	}
	var all []byte
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			b, err := vfs.ReadFile(disk, path.Join(dir, e.Name()), 1<<30)
			if err != nil {
				return nil
			}
			all = append(all, b...)
		}
	}
	return all
}

// sameBatches returns the offset of the first batch in which two logs differ.
func sameBatches(read, log []byte) (offset int64, same bool) {
	if bytes.HasPrefix(log, read) {
		return 0, true
	}
	for {
		b, rest, err := record.Next(read)
		if err != nil || !bytes.HasPrefix(log, b) {
			return offset, false
		}
		offset, read, log = b.NextOffset(), rest, log[len(b):]
	}
}

// checkEpochs checks that leader epochs never decrease.
func (s *simulation) checkEpochs(partition int32, log []byte) {
	last := int32(-1)
	for len(log) > 0 {
		var b record.Batch
		b, log, _ = record.Next(log)
		if b.LeaderEpoch() < last {
			s.seen.bad("partition %d: a batch of epoch %d at offset %d, behind one of epoch %d", partition, b.LeaderEpoch(), b.BaseOffset(), last)
		}
		last = b.LeaderEpoch()
	}
}

// checkRecords checks that every acknowledged record is there once, in order, at its offset. There
// may be others, but none twice.
func (s *simulation) checkRecords(partition int32, log []byte, producers []*simProducer) {
	next := map[uint32]uint32{} // of each producer
	at := map[uint32]map[uint32]int64{}
	for len(log) > 0 {
		var b record.Batch
		b, log, _ = record.Next(log)
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				s.seen.bad("partition %d, offset %d: %v", partition, b.BaseOffset(), err)
				return
			}
			producer, n := binary.BigEndian.Uint32(r.Value), binary.BigEndian.Uint32(r.Value[4:])
			if n != next[producer] {
				s.seen.bad("partition %d, offset %d: record %d of producer %d, where %d should be", partition, b.Offset(r), n, producer, next[producer])
			}
			next[producer] = n + 1
			if at[producer] == nil {
				at[producer] = map[uint32]int64{}
			}
			at[producer][n] = b.Offset(r)
		}
	}
	for _, l := range producers {
		if l.partition != partition {
			continue
		}
		for _, batch := range l.sent[:l.acked] {
			for i := range uint32(batch.count) {
				where, there := at[l.number][batch.first+i]
				if !there || where != batch.offset+int64(i) {
					found := "is not there"
					if there {
						found = fmt.Sprint("is at ", where)
					}
					s.seen.bad("partition %d: record %d of producer %d was acknowledged at %d and %s", partition, batch.first+i, l.number, batch.offset+int64(i), found)
				}
			}
		}
	}
}

// noteRecords records which replicas have the outstanding batches of a producer, and the last
// acknowledged ones.
func (s *simulation) noteRecords(l *simProducer) {
	for _, batch := range l.sent[max(0, l.acked-2):] {
		s.note("producer %d of partition %d: records %d to %d, offset %d", l.id, l.partition, batch.first, batch.first+uint32(batch.count)-1, batch.offset)
	}
	for _, b := range s.brokers {
		var found []string
		for log := logOf(b.disk, simPartition(l.partition)); len(log) > 0; {
			var batch record.Batch
			var err error
			if batch, log, err = record.Next(log); err != nil {
				break
			}
			if batch.ProducerID() == l.id {
				found = append(found, fmt.Sprintf("%d to %d at %d in epoch %d", batch.BaseSequence(), batch.LastSequence(), batch.BaseOffset(), batch.LeaderEpoch()))
			}
		}
		s.note("  broker %d has %d batches: %s", b.id, len(found), strings.Join(found[max(0, len(found)-7):], "; "))
	}
}
