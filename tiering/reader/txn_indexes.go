package reader

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// This file reads what the transaction index and the producer snapshot of a remote segment say about transactions. x.read
// downloads such a file, and x.get and x.put cache the results.

// abortedTxns returns the transactions whose ABORT marker is in a segment.
func (x *indexes) abortedTxns(ctx context.Context, s *remote.Segment) (txns []commitlog.AbortedTxn, err error) {
	key := indexKey{s.ID, abortedPart}
	if txns, ok := x.get(key).([]commitlog.AbortedTxn); ok {
		return txns, nil
	}
	err = x.read(ctx, s, objects.TxnIndex, func(index []byte) (err error) {
		if txns, err = commitlog.ParseTxnIndex(index, s.Start, s.End); err != nil {
			return x.damageError(s, err)
		}
		x.put(key, txns, int64(cap(txns))*txnBytes)
		return nil
	})
	return txns, err
}

// firstOpen returns firstOpenInSnapshot for a segment's producer snapshot, from the cache if possible.
func (x *indexes) firstOpen(ctx context.Context, s *remote.Segment) (first int64, err error) {
	key := indexKey{s.ID, snapshotPart}
	if first, ok := x.get(key).(int64); ok {
		return first, nil
	}
	err = x.read(ctx, s, objects.Snapshot, func(snapshot []byte) error {
		first = firstOpenInSnapshot(snapshot, s.End)
		x.put(key, first, 0)
		return nil
	})
	return first, err
}

// firstOpenInSnapshot returns the lowest first offset of the transactions that are open at the end of a segment. If none is open, it
// returns the offset after the segment.
func firstOpenInSnapshot(snapshot []byte, segmentEnd int64) int64 {
	producers, err := producerstate.Decode(snapshot)
	if err != nil {
		return 0 // any transaction may be open, so the search must go on
	}
	first := segmentEnd + 1
	for i := range producers {
		if offset := producers[i].TxnFirstOffset; offset >= 0 {
			first = min(first, offset)
		}
	}
	return first
}

// damageError returns the error for a fault in a segment's indexes.
func (x *indexes) damageError(s *remote.Segment, fault error) error {
	return fmt.Errorf("the indexes of %s: %w: %w", x.store.LogKey(s), objects.ErrDamaged, fault)
}
