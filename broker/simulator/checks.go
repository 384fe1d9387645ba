package simulator

import (
	"encoding/binary"
	"fmt"
	"maps"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// CheckReplicas checks that all replicas have what the consumers have read, and all acknowledged records
// of the producers.
func (c *Cluster) CheckReplicas(producers []*Producer, consumers []*Consumer) {
	for p, consumer := range consumers {
		for _, n := range c.Nodes {
			log := LogOf(n.Disk, MainPartition(int32(p)))
			if at, same := SameBatches(consumer.Bytes, log); !same {
				c.Violation("partition %d: the replica of broker %d (%d bytes) is not what a consumer has read (%d bytes), from offset %d on",
					p, n.ID, len(log), len(consumer.Bytes), at)
			}
		}
		c.CheckEpochs(int32(p), consumer.Bytes)
		c.CheckRecords(int32(p), consumer.Bytes, producers)
	}
}

// CheckOffsetReplicas checks that the replicas of __consumer_offsets have the same last record for each
// key. Earlier records can differ, because each broker compacts its own log.
func (c *Cluster) CheckOffsetReplicas() {
	for _, tp := range OffsetsPartitions() {
		first := c.lastRecords(c.Nodes[0], tp)
		for _, n := range c.Nodes[1:] {
			if other := c.lastRecords(n, tp); !maps.Equal(first, other) {
				c.Violation("%v: the replicas of brokers 1 and %d have not the same last records: %q and %q", tp, n.ID, first, other)
			}
		}
	}
}

// lastRecords returns the offset and value of the last record for each key, without tombstones.
func (c *Cluster) lastRecords(n *Node, tp protocol.TopicPartition) map[string]string {
	last := map[string]string{}
	for log := LogOf(n.Disk, tp); len(log) > 0; {
		var batch record.Batch
		var err error
		if batch, log, err = record.Next(log); err != nil {
			c.Violation("%v on broker %d: %v", tp, n.ID, err)
			break
		}
		for r, err := range batch.Records(1 << 20) {
			switch {
			case err != nil:
				c.Violation("%v on broker %d, offset %d: %v", tp, n.ID, batch.BaseOffset(), err)
			case r.Value == nil:
				delete(last, string(r.Key))
			default:
				last[string(r.Key)] = fmt.Sprintf("%d %x", batch.Offset(r), r.Value)
			}
		}
	}
	return last
}

// CheckEpochs checks that leader epochs never decrease.
func (c *Cluster) CheckEpochs(partition int32, log []byte) {
	last := int32(-1)
	for len(log) > 0 {
		var b record.Batch
		b, log, _ = record.Next(log)
		if b.LeaderEpoch() < last {
			c.Violation("partition %d: a batch of epoch %d at offset %d, behind one of epoch %d", partition, b.LeaderEpoch(), b.BaseOffset(), last)
		}
		last = b.LeaderEpoch()
	}
}

// CheckRecords checks that every acknowledged record is there once, in order, at its offset. There may be others, but none twice. A
// record's value begins with the number of its producer, and its own number.
func (c *Cluster) CheckRecords(partition int32, log []byte, producers []*Producer) {
	next := map[uint32]uint32{}         // the number of each producer's next record
	at := map[uint32]map[uint32]int64{} // the offsets, by producer and number of the record
	for len(log) > 0 {
		var b record.Batch
		b, log, _ = record.Next(log)
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				c.Violation("partition %d, offset %d: %v", partition, b.BaseOffset(), err)
				return
			}
			producer, n := binary.BigEndian.Uint32(r.Value), binary.BigEndian.Uint32(r.Value[4:])
			if n != next[producer] {
				c.Violation("partition %d, offset %d: record %d of producer %d, where %d should be",
					partition, b.Offset(r), n, producer, next[producer])
			}
			next[producer] = n + 1
			if at[producer] == nil {
				at[producer] = map[uint32]int64{}
			}
			at[producer][n] = b.Offset(r)
		}
	}
	for _, pr := range producers {
		if pr.partition != partition {
			continue
		}
		for _, batch := range pr.sent[:pr.acked] {
			for i := range uint32(batch.count) {
				where, there := at[pr.number][batch.first+i]
				if !there || where != batch.offset+int64(i) {
					found := "is not there"
					if there {
						found = fmt.Sprint("is at ", where)
					}
					c.Violation("partition %d: record %d of producer %d was acknowledged at %d and %s",
						partition, batch.first+i, pr.number, batch.offset+int64(i), found)
				}
			}
		}
	}
}

// NoteRecords adds to the history which replicas have the outstanding batches of a producer, and the last acknowledged ones.
func (c *Cluster) NoteRecords(pr *Producer) {
	for _, batch := range pr.sent[max(0, pr.acked-2):] {
		c.Note("producer %d of partition %d: records %d to %d, offset %d",
			pr.id, pr.partition, batch.first, batch.first+uint32(batch.count)-1, batch.offset)
	}
	for _, n := range c.Nodes {
		var found []string
		for log := LogOf(n.Disk, MainPartition(pr.partition)); len(log) > 0; {
			var batch record.Batch
			var err error
			if batch, log, err = record.Next(log); err != nil {
				break
			}
			if batch.ProducerID() == pr.id {
				found = append(found, fmt.Sprintf("%d to %d at %d in epoch %d",
					batch.BaseSequence(), batch.LastSequence(), batch.BaseOffset(), batch.LeaderEpoch()))
			}
		}
		c.Note("  broker %d has %d batches: %s", n.ID, len(found), strings.Join(found[max(0, len(found)-7):], "; "))
	}
}
