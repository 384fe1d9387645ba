package controller

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ISRResult is the result of one ISRChange.
type ISRResult struct {
	State          zkmeta.PartitionState
	PartitionEpoch int32
	// Err is the reason why the ISR was not changed, or nil. With an error, the other fields
	// are zero. Err is an error of ZooKeeper or wraps one of these kerr values:
	//
	//   - UnknownTopicID, UnknownTopicOrPartition, InvalidRequest or FencedLeaderEpoch.
	//   - NotController: the leader knows a later epoch than this controller.
	//   - InvalidUpdateVersion: the partition's state has changed. Brokers receive the current state.
	//   - IneligibleReplica: a new member of the ISR is offline, is shutting down or has registered again.
	Err error
}

// alterPartitionRequest is a leader's request for ISR changes. The isrChanger serves it in the loop.
type alterPartitionRequest struct {
	term        *activeTerm
	broker      int32
	brokerEpoch int64
	changes     []ISRChange
	done        chan alterPartitionResponse

	// If there are many changes, the loop handles them in several steps.
	handled  int // the number of changes that were handled so far
	response alterPartitionResponse
}

type alterPartitionResponse struct {
	results []ISRResult
	err     error
}

// AlterPartition makes ISR changes for a leader. It returns a result for each, in order.
// The error applies to the whole request. It wraps kerr.NotController, or
// kerr.StaleBrokerEpoch if the broker is not registered in that epoch. Even with an error, some or
// all of the changes can have been made. A repeated request reports those changes as successful.
//
// Small requests that arrive while the loop is busy are written together.
func (c *Controller) AlterPartition(ctx context.Context, broker int32, brokerEpoch int64, changes []ISRChange) ([]ISRResult, error) {
	active := c.activeTerm()
	if active == nil {
		return nil, fmt.Errorf("ISR changes of broker %d: %w", broker, kerr.NotController)
	}
	request := &alterPartitionRequest{
		term:        active,
		broker:      broker,
		brokerEpoch: brokerEpoch,
		changes:     changes,
		done:        make(chan alterPartitionResponse, 1),
	}
	c.inbox.put(func(e *events) { e.alterPartitions = append(e.alterPartitions, request) })
	response, err := awaitResponse(ctx, active, request.done)
	if err == nil {
		err = response.err
	}
	if err != nil {
		return nil, fmt.Errorf("ISR changes of broker %d: %w", broker, err)
	}
	return response.results, nil
}
