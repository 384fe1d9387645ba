package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// logView is what a partition's leader gives to a consumer, or what a replica has in its files.
type logView struct {
	topic              string
	partition          int32
	compacted          bool
	start, stable, end int64 // end is the high watermark
	epoch              int32 // of the leader
	batches            []record.Batch
	committed          []*kgo.Record // the records under read_committed
	aborted            []abortedTxn  // the entries of a replica's .txnindex files
}

// abortedTxn is an entry of the index of aborted transactions. last is the offset of the marker.
type abortedTxn struct{ producer, first, last int64 }

func (v logView) String() string { return partitionName(v.topic, v.partition) }

// between returns the batches whose last offset is at least from, and below end.
func (v logView) between(from, end int64) []record.Batch {
	return slices.DeleteFunc(slices.Clone(v.batches), func(b record.Batch) bool { return record.EntryEnd(b) <= from || record.EntryEnd(b) > end })
}

// from returns the view without the records before an offset.
func (v logView) from(start int64) logView {
	v.start = max(v.start, start)
	v.committed = slices.DeleteFunc(slices.Clone(v.committed), func(r *kgo.Record) bool { return r.Offset < start })
	return v
}

var decompressor = kgo.DefaultDecompressor()

// records returns the records under read_uncommitted.
func (v logView) records() ([]*kgo.Record, error) {
	p, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: v.start},
		&kmsg.FetchResponseTopicPartition{RecordBatches: slices.Concat(v.batches...)}, decompressor, nil)
	return p.Records, p.Err
}

// splitBatches leaves out a last batch that is cut.
func splitBatches(data []byte) (batches []record.Batch, err error) {
	for {
		var b record.Batch
		b, data, err = record.NextEntry(data)
		if errors.Is(err, record.ErrTruncated) {
			return batches, nil
		}
		if err != nil {
			return nil, err
		}
		batches = append(batches, b)
	}
}

// read returns the views of a topic's partitions. It begins again after an error, such as a change of leaders.
func (s *site) read(topic string) (views []logView) {
	s.t.Helper()
	compacted := strings.Contains(s.settings(topic)["cleanup.policy"], "compact")
	slowPoller.UntilNil(s.t, topic+" can be read", func() error {
		m, err := s.metadata(topic)
		if err != nil {
			return err
		}
		views = nil
		for _, p := range m.Partitions {
			v := logView{topic: topic, partition: p.Partition, compacted: compacted, epoch: p.LeaderEpoch}
			// Unlike Fetch, ListOffsets waits until a new leader's high watermark has caught up.
			listOffset(s.t, s.client, topic, p.Partition, latestOffset)
			v.start = listOffset(s.t, s.client, topic, p.Partition, earliestOffset).offset
			leader := s.client.Broker(int(p.Leader))
			if err := errors.Join(v.fetchCommitted(s.ctx(), leader), v.fetchBatches(s.ctx(), leader)); err != nil {
				return fmt.Errorf("%v: %w", v, err)
			}
			views = append(views, v)
		}
		return nil
	})
	return views
}

func (s *site) readAll(topics ...string) (views []logView) {
	s.t.Helper()
	for _, topic := range topics {
		views = append(views, s.read(topic)...)
	}
	return views
}

// fetchCommitted reads up to the last stable offset of the last response. So it gets each record for
// which the cleaner removes an older one meanwhile.
func (v *logView) fetchCommitted(ctx context.Context, leader *kgo.Broker) error {
	for offset := v.start; ; {
		resp, err := v.fetch(ctx, leader, offset, 1)
		if err != nil {
			return err
		}
		var p kgo.FetchPartition
		p, offset = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, resp, decompressor, nil)
		v.committed = append(v.committed, p.Records...)
		if p.Err != nil || offset >= resp.LastStableOffset {
			return p.Err
		}
	}
}

// fetchBatches reads up to the high watermark of the last response.
func (v *logView) fetchBatches(ctx context.Context, leader *kgo.Broker) error {
	for offset := v.start; ; {
		resp, err := v.fetch(ctx, leader, offset, 0)
		if err != nil {
			return err
		}
		batches, err := splitBatches(resp.RecordBatches)
		if len(batches) > 0 {
			offset = record.EntryEnd(batches[len(batches)-1])
		}
		v.batches, v.stable, v.end = append(v.batches, batches...), resp.LastStableOffset, resp.HighWatermark
		if err != nil || offset >= v.end {
			return err
		}
	}
}

func (v *logView) fetch(ctx context.Context, leader *kgo.Broker, offset int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = v.partition, offset, v.epoch, 8<<20
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel, req.Topics = isolation, []kmsg.FetchRequestTopic{{Topic: v.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	req.MaxWaitMillis = 500 // for tiered records
	resp, err := req.RequestWith(ctx, leader)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("fetch at %d: %w", offset, err)
	}
	result := &resp.Topics[0].Partitions[0]
	return result, kerr.ErrorForCode(result.ErrorCode)
}

// onDisk returns the view with the batches and the aborted transactions of a replica's files. In a tiered topic, it starts with these.
func (v logView) onDisk(m *harness.Member, tiered bool) (logView, error) {
	v.batches, v.aborted = nil, nil
	for i, base := range localSegments(m, v.topic, int(v.partition)) {
		if i == 0 && tiered {
			v.start = max(v.start, base)
		}
		segment := filepath.Join(replicaDir(m, v.topic, int(v.partition)), fmt.Sprintf("%020d", base))
		aborted, err := readTxnIndex(segment + ".txnindex") // first, because a broker writes the marker before the entry
		if err != nil {
			return v, err
		}
		v.aborted = append(v.aborted, aborted...)
		data, err := os.ReadFile(segment + ".log")
		if err != nil {
			return v, err
		}
		batches, err := splitBatches(data)
		if err != nil {
			return v, err
		}
		v.batches = append(v.batches, batches...)
	}
	return v, nil
}

// readTxnIndex reads the index of a segment. A segment without aborted transactions need not have the file.
func readTxnIndex(file string) (entries []abortedTxn, _ error) {
	const entrySize = 34 // a version of two bytes, the fields of abortedTxn, and the last stable offset
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if len(data)%entrySize != 0 {
		return nil, fmt.Errorf("%s ends within an entry", file)
	}
	for entry := range slices.Chunk(data, entrySize) {
		field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[2+8*i:])) }
		entries = append(entries, abortedTxn{producer: field(0), first: field(1), last: field(2)})
	}
	return entries, nil
}
