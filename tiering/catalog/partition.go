package catalog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	maxDecompressed = 16 << 20 // the most bytes to which one batch may be decompressed
	// maxOffsetRequests limits the concurrent ListOffsets requests for one metadata partition. When a broker starts, many tiered
	// partitions ask for its end at once, and would fill the connection's queue.
	maxOffsetRequests = 4
	// awaitTimeout limits the method await. A leader holds a fetch without records for fetchWait, so this allows for four of them.
	awaitTimeout = 4 * fetchWait
)

// position is where the next fetch of a metadata partition begins.
type position struct {
	offset    int64
	lastEpoch int32 // of the batch before it, or −1
}

// metadataPartition is one partition of __remote_log_metadata. Its records describe the remote segments of many tiered
// partitions. It builds a table of segments for each tiered partition from these records. It is safe for concurrent use.
//
// The catalog's fetch loop (consumer.go) calls nextFetch, fetches from the metadata partition's leader, and passes the result to the
// methods apply and endFetch. Readers of a table call await to be sure that the table is up to date.
type metadataPartition struct {
	tp             protocol.TopicPartition
	tables         sync.Map      // remote.Partition to *remote.Table
	loaded         atomic.Bool   // it was read to its end once
	offsetRequests *budget.Slots // a semaphore for ListOffsets requests

	mu           sync.Mutex
	next         position
	err          error // the error of the last fetch
	fetchEndedAt time.Time
	changed      chan struct{} // is closed and replaced after each fetch
}

func newMetadataPartition(index int32, start int64) *metadataPartition {
	return &metadataPartition{
		tp:             protocol.TopicPartition{Topic: remoteconfig.MetadataTopicName, Partition: index},
		offsetRequests: budget.NewSlots(maxOffsetRequests),
		next:           position{start, record.NoLeaderEpoch},
		changed:        make(chan struct{}),
	}
}

func (m *metadataPartition) table(p remote.Partition) *remote.Table {
	table, ok := m.tables.Load(p)
	if !ok {
		table, _ = m.tables.LoadOrStore(p, remote.NewTable(p))
	}
	return table.(*remote.Table)
}

// nextFetch returns the position for a fetch. due is false for a short time after an error.
func (m *metadataPartition) nextFetch() (from position, due bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	due = m.err == nil || time.Since(m.fetchEndedAt) >= fetchBackoff
	return m.next, due
}

// await waits until the tables have the records below the offset end. It gives up after a failed fetch, or after awaitTimeout: if the
// topic was deleted and created again, that offset may never be reached. After an error, the caller must therefore ask
// for the metadata partition's end offset again.
func (m *metadataPartition) await(ctx context.Context, end int64) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for {
		m.mu.Lock()
		next := m.next.offset
		err := m.err
		changed := m.changed
		m.mu.Unlock()
		if err != nil {
			return err
		}
		if next >= end {
			return nil
		}
		if async.Wait(ctx, changed) != nil {
			return fmt.Errorf("this broker has read it up to offset %d of %d", next, end)
		}
	}
}

// endFetch records the result of a fetch, and wakes the callers of await.
func (m *metadataPartition) endFetch(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.err = err
	m.fetchEndedAt = time.Now()
	close(m.changed)
	m.changed = make(chan struct{})
}

// apply applies the batches of a fetch. It calls skipped for each record that it cannot decode.
func (m *metadataPartition) apply(from position, batches []byte, skipped func(offset int64, err error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next != from { // the position has moved since this fetch was sent, so this is a late response of the previous leader
		return nil
	}
	for {
		batch, rest, err := record.Next(batches)
		if errors.Is(err, record.ErrTruncated) { // no whole batch is left
			return nil
		}
		if err == nil {
			err = batch.CheckCRC()
		}
		if err != nil {
			return fmt.Errorf("offset %d: %w", m.next.offset, err)
		}
		if !batch.IsControl() {
			m.applyBatch(batch, skipped)
		}
		m.next = position{batch.NextOffset(), batch.LeaderEpoch()}
		batches = rest
	}
}

func (m *metadataPartition) applyBatch(batch record.Batch, skipped func(offset int64, err error)) {
	for r, err := range batch.Records(maxDecompressed) {
		if err != nil {
			skipped(batch.BaseOffset(), err)
			return
		}
		decoded, err := remote.Decode(r.Value)
		switch {
		case err == nil:
			m.table(*decoded.Partition).Apply(decoded)
		case errors.Is(err, remote.ErrUnusedType):
		// Kafka defines this record type but never writes it. Ignore it silently.
		default:
			skipped(batch.Offset(r), err)
		}
	}
}
