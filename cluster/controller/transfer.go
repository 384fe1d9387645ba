package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
)

// A broker needs the states of all partitions after its registration, and from a new controller. It often has most of them already.
// The topics are therefore hashed into buckets, each with a checksum, and only the buckets that differ at the broker are sent. Each
// of these steps takes one or more UpdateMetadata requests:
//
//  1. StepChanges sends the partitions that have probably changed. Without this step, they would make nearly all checksums differ.
//  2. StepCompare sends the checksums. The broker responds with the buckets that it lacks.
//  3. StepPart sends these buckets, and StepLast the last of them.
//
// A request has about batchPartitions partitions. A small state needs no steps, and is sent in one ordinary request (NoStep).

// transfer is the progress of sending the states of all partitions to one broker. The broker's pendingUpdates owns it.
type transfer struct {
	state           *wholeState
	batchPartitions int
	step            updatemetadata.Step     // the current step; the method next sends the final StepPart as StepLast
	left            []updatemetadata.Topics // what remains to be sent in this step
}

// newTransfer begins a transfer. inParts says whether the broker accepts the state in several requests, which Kafka's
// brokers do not. A small state is sent in one request in any case.
func newTransfer(w *wholeState, inParts bool, batchPartitions int) *transfer {
	t := &transfer{state: w, batchPartitions: batchPartitions}
	switch {
	case !inParts || w.partitions <= batchPartitions:
		t.step = updatemetadata.NoStep
		t.left = w.buckets
	case len(w.changes) > 0:
		t.step = updatemetadata.StepChanges
		t.left = w.changes
	default:
		t.step = updatemetadata.StepCompare
	}
	return t
}

// next returns the step and the topics of the next request. It returns the same until delivered is called.
func (t *transfer) next() updatemetadata.Encoded {
	switch t.step {
	case updatemetadata.NoStep:
		return updatemetadata.Encoded{Topics: t.left}
	case updatemetadata.StepCompare:
		return updatemetadata.Encoded{Step: t.step, Checksums: t.state.checksums}
	}
	n, partitions := 0, 0
	for n < len(t.left) && partitions < t.batchPartitions {
		partitions += t.left[n].Partitions
		n++
	}
	if t.step == updatemetadata.StepPart && n == len(t.left) {
		return updatemetadata.Encoded{Step: updatemetadata.StepLast, Topics: t.left}
	}
	return updatemetadata.Encoded{Step: t.step, Topics: slices.Clip(t.left[:n])}
}

// delivered records the response to a request that next has returned. It reports whether the broker has the whole state now.
func (t *transfer) delivered(req updatemetadata.Encoded, resp *kmsg.UpdateMetadataResponse) (done bool) {
	t.left = t.left[len(req.Topics):]
	switch req.Step {
	case updatemetadata.NoStep, updatemetadata.StepLast:
		return true
	case updatemetadata.StepChanges:
		if len(t.left) == 0 {
			t.step = updatemetadata.StepCompare
		}
	case updatemetadata.StepCompare:
		lacking := t.state.checksums.Lacking(resp)
		t.step = updatemetadata.StepPart
		t.left = make([]updatemetadata.Topics, 0, len(lacking))
		for _, i := range lacking {
			t.left = append(t.left, t.state.buckets[i])
		}
	}
	return false
}
