package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// There are two ways to abort an open transaction. If a coordinator knows it, FenceProducer makes that coordinator abort it. If only
// its partitions know it, WriteAbortMarkers writes the markers directly. In that second case, the transaction's field Coordinator
// is negative, and its transactional id is unknown.

// TransactionName names a transaction in messages.
func TransactionName(t diagnose.Transaction) string {
	if t.Coordinator < 0 {
		return fmt.Sprintf("the transaction of producer %d", t.ProducerID)
	}
	return "the transaction of " + t.ID
}

// SameTransaction reports whether two descriptions, read at different times, show the same transaction in the same state.
func SameTransaction(before, now diagnose.Transaction) bool {
	if before.ProducerID != now.ProducerID || before.State != now.State || before.Epoch != now.Epoch {
		return false
	}
	if before.Coordinator >= 0 {
		return before.Since.Equal(now.Since) // when the transaction began
	}
	// Without a coordinator the start time is unknown, so compare what the partitions say.
	return slices.EqualFunc(before.Partitions, now.Partitions, func(p, q diagnose.TransactionPartition) bool {
		p.EndOffset = q.EndOffset // ignore the end offset, because other producers may have appended meanwhile
		return p == q
	})
}

// FenceProducer aborts a transaction by fencing its producer, as a new producer with the same transactional id would. It
// returns when all markers are written.
func FenceProducer(ctx context.Context, cl kmsg.Requestor, t diagnose.Transaction) error {
	req := kmsg.InitProducerIDRequest{
		TransactionalID:          &t.ID,
		TransactionTimeoutMillis: int32(t.Timeout.Milliseconds()),
		ProducerID:               -1,
		ProducerEpoch:            -1,
	}
	for {
		resp, err := req.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		// The coordinator responds with ConcurrentTransactions until it has finished the abort.
		if !errors.Is(err, kerr.ConcurrentTransactions) {
			return explain.For(err, "", "%s", TransactionName(t))
		}
		if async.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the coordinator is still ending %s: its partitions need a leader and enough in-sync replicas",
				TransactionName(t))
		}
	}
}

// WriteAbortMarkers ends a transaction that has no coordinator. A leader refuses the marker if the producer or its
// coordinator has a later epoch by now.
func WriteAbortMarkers(ctx context.Context, client *kadm.Client, t diagnose.Transaction) error {
	var errs []error
	for _, p := range t.Partitions {
		coordinatorEpoch := max(p.CoordinatorEpoch, 0) // p has −1 if the partition has no marker of this producer yet
		marker := kadm.TxnMarkers{ProducerID: t.ProducerID, ProducerEpoch: p.Epoch, CoordinatorEpoch: coordinatorEpoch}
		marker.Topics.Add(p.Topic, p.Partition)
		written, err := client.WriteTxnMarkers(ctx, marker)
		written.EachPartition(func(r kadm.TxnMarkersPartitionResponse) {
			if err == nil {
				err = r.Err
			}
		})
		errs = append(errs, explain.For(err, "", "%s in partition %s-%d", TransactionName(t), p.Topic, p.Partition))
		if errors.Is(err, kerr.ClusterAuthorizationFailed) { // all other partitions would fail in the same way
			break
		}
	}
	return errors.Join(errs...)
}
