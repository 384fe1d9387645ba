package peek

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// The brokers report only the offsets and states of jobs, so this file fetches their keys from the topic.

// fetchBytes limits one fetch. It is small because jobs may be far apart, and the records between them are of no use.
const fetchBytes = 256 << 10

type keyReader struct {
	client    *kgo.Client
	wanted    []byte // only jobs with this key are returned; nil means any key
	committed bool   // the queue skips aborted records

	topic *records.Topic // the topic of the last call of read
}

// read fetches the keys of some jobs of one partition, and returns the jobs with their keys. jobs must be sorted by offset.
// The result leaves out jobs with another key than the wanted one, and offsets that no worker will get, such as transaction
// markers.
func (k *keyReader) read(ctx context.Context, jobs []Job) ([]Job, error) {
	partition := jobs[0].Partition
	if k.topic == nil || k.topic.Name != jobs[0].Topic {
		topic, err := records.Open(ctx, k.client, jobs[0].Topic)
		if err != nil {
			return nil, err
		}
		k.topic = topic
	}
	m := matcher{keyReader: k, unpaired: jobs}
	for len(m.unpaired) > 0 {
		from := m.unpaired[0].Offset
		chunk, err := k.topic.Fetch(ctx, partition, from, fetchBytes)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			// If the start of the log has moved past the job, go on from that start.
			if start, startErr := k.topic.Start(ctx, partition); startErr == nil && start > from {
				m.settleJobsBelow(start)
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		end := jobs[len(jobs)-1].Offset + 1
		next, err := chunk.Walk(from, end, m.visit)
		switch {
		case err != nil:
			return nil, err
		case len(chunk.Batches) == 0: // compaction has removed the rest
			next = end
		case next == from:
			return nil, fmt.Errorf("the broker sent no whole batch at offset %d", from)
		}
		m.settleJobsBelow(next)
	}
	return m.kept, nil
}

// matcher pairs jobs with the records of the log.
type matcher struct {
	*keyReader
	unpaired []Job // sorted by offset
	kept     []Job // the result
	// inUnreadableBatch means that the next unpaired jobs may be in a batch that could not be decoded. Walk visits such a batch
	// only once, so its jobs can be settled only when the next record, or the end of the chunk, is reached.
	inUnreadableBatch bool
}

// settleJobsBelow drops or keeps the unpaired jobs below an offset. No record was found for them, so most are dropped. Two kinds are
// still real jobs, and go into the result with an unknown key:
//
//   - a job whose batch was unreadable;
//   - a job that was delivered before, because it stays in the queue even if its record is gone.
//
// If the caller has asked for one key (m.wanted), both kinds are dropped too.
func (m *matcher) settleJobsBelow(offset int64) {
	for len(m.unpaired) > 0 && m.unpaired[0].Offset < offset {
		job := m.unpaired[0]
		m.unpaired = m.unpaired[1:]
		if m.wanted == nil && (m.inUnreadableBatch || job.Deliveries > 0) {
			m.kept = append(m.kept, job)
		}
	}
	m.inUnreadableBatch = false // offset is past that batch
}

// visit gives a record's key to the job with the same offset, if there is one. It always returns true, to get the next record.
func (m *matcher) visit(r *records.Record) bool {
	m.settleJobsBelow(r.Offset)
	if r.Unreadable != nil {
		m.inUnreadableBatch = true
		return true // the next settleJobsBelow handles the jobs of this batch
	}
	if len(m.unpaired) == 0 || m.unpaired[0].Offset != r.Offset {
		return true // the record is no job
	}
	job := m.unpaired[0]
	m.unpaired = m.unpaired[1:]
	// The queue will skip an aborted record, unless it has delivered the record already.
	skipped := m.committed && r.Transaction == records.Aborted && job.Deliveries == 0
	hasOtherKey := m.wanted != nil && (r.Key == nil || !bytes.Equal(r.Key, m.wanted))
	if skipped || hasOtherKey {
		return true
	}
	job.KeySize = NoKey
	if r.Key != nil {
		job.Key = bytes.Clone(cutKey(r.Key))
		job.KeySize = len(r.Key)
	}
	m.kept = append(m.kept, job)
	return true
}

// cutKey returns at most MaxKeyBytes of a key. It cuts UTF-8 between characters.
func cutKey(key []byte) []byte {
	end := min(len(key), MaxKeyBytes)
	if end < len(key) && utf8.Valid(key) {
		for !utf8.RuneStart(key[end]) {
			end--
		}
	}
	return key[:end]
}
