package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Add adds partitions to a transaction of version 2 (KIP-890, part two), and begins the transaction if none is open. It sets the
// Err of each partition, unless that partition has certainly been added. The possible errors are:
//
//   - those of Coordinator.AddPartitions;
//   - kerr.UnknownTopicOrPartition or OperationNotAttempted if the coordinator does not know a partition;
//   - kerr.NetworkException if the coordinator does not respond.
func (v *Verifier) Add(ctx context.Context, id string, producerID int64, epoch int16, partitions []Verified) {
	// There are two reasons to try again, each with its own deadline: the producer's previous transaction is still being completed, or
	// the coordinator is moving to another broker.
	completingDeadline := time.Now().Add(v.retry.Max)
	moveDeadline := time.Now().Add(maxMoveWait)
	for chunk := range slices.Chunk(partitions, maxPartitionsPerRequest) {
		addChunk := func() error { return v.addOnce(ctx, id, producerID, epoch, chunk) }
		v.repeatWhileCompleting(ctx, completingDeadline, func() error {
			// followCoordinator repeats addChunk during a move. It copies an error of the last attempt into every partition.
			v.followCoordinator(ctx, moveDeadline, chunk, addChunk)
			return chunk[0].Err
		})
	}
}

// repeatWhileCompleting repeats an attempt while the producer's previous transaction is being completed, until the deadline.
func (v *Verifier) repeatWhileCompleting(ctx context.Context, deadline time.Time, attempt func() error) {
	for {
		nextAttempt := time.Now().Add(v.retry.Backoff)
		if err := attempt(); !errors.Is(err, errConcurrent) {
			return
		}
		if !time.Now().Before(deadline) || nextAttempt.After(deadline) { // no time is left for another attempt
			return
		}
		if err := async.Sleep(ctx, time.Until(nextAttempt)); err != nil {
			return
		}
	}
}

// addOnce makes one attempt. Unless it returns an error, it sets the Err of all partitions.
func (v *Verifier) addOnce(ctx context.Context, id string, producerID int64, epoch int16, partitions []Verified) error {
	if err := checkID(id); err != nil {
		return err
	}
	broker, err := v.client.Find(id)
	switch {
	case err != nil:
		return err
	case broker != v.brokerID:
		return v.local.adds.add(ctx, broker, id, producerID, epoch, partitions)
	}
	return v.addLocally(ctx, id, producerID, epoch, partitions)
}

// addLocally submits the request to this broker's coordinator, and waits for the result.
func (v *Verifier) addLocally(ctx context.Context, id string, producerID int64, epoch int16, partitions []Verified) error {
	list := make([]protocol.TopicPartition, len(partitions))
	for i := range partitions {
		list[i] = partitions[i].TopicPartition
		partitions[i].Err = nil
	}
	result := make(chan error, 1)
	v.local.submit(&request{
		op:         opAdd,
		id:         id,
		producerID: producerID,
		epoch:      epoch,
		partitions: sorted(list),
		version2:   true,
		respond:    func(r InitResult) { result <- r.Err },
	})
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return kerr.NetworkException
	}
}
