package integration

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// lifecycle lists the states that the metadata topic has for one remote segment, in their order.
type lifecycle string

const (
	uploading lifecycle = "upload started"
	uploaded            = uploading + ", upload finished"
	deleting            = uploaded + ", deletion started"
	deleted             = deleting + ", deletion finished"

	// An upload that fails is deleted without having finished.
	abandoning = uploading + ", deletion started"
	abandoned  = abandoning + ", deletion finished"
)

var stateNames = map[remote.State]lifecycle{
	remote.CopyStarted:    "upload started",
	remote.CopyFinished:   "upload finished",
	remote.DeleteStarted:  "deletion started",
	remote.DeleteFinished: "deletion finished",
}

// segments returns the lifecycle of each segment in the leader's replica of the metadata topic, the oldest first.
func (c *tieredCase) segments() []lifecycle {
	var all []lifecycle
	index := map[remote.SegmentID]int{}
	for batch := range simulator.BatchesOf(simulator.LogOf(c.leader.Disk, protocol.TopicPartition{Topic: metadataTopic})) {
		for raw, readErr := range batch.Records(1 << 20) {
			r, err := remote.Decode(raw.Value)
			c.check(readErr, err)
			if i, known := index[r.ID]; known {
				all[i] += ", " + stateNames[r.State]
				continue
			}
			index[r.ID] = len(all)
			all = append(all, stateNames[r.State])
		}
	}
	return all
}

// segmentsBecome waits until the metadata topic has exactly these segments, and checks that it stays so.
func (c *tieredCase) segmentsBecome(want ...lifecycle) {
	c.T.Helper()
	const format = "the segments are %q"
	c.becomes(fmt.Sprintf(format, want), func() string { return fmt.Sprintf(format, c.segments()) })
}

// expectUploadAfter checks that the last segment is uploaded, and that all earlier ones have ended in the same way. least and
// most bound their number.
func (c *tieredCase) expectUploadAfter(segments []lifecycle, least, most int, earlier lifecycle) {
	c.T.Helper()
	for n := least; n <= most; n++ {
		if slices.Equal(segments, append(slices.Repeat([]lifecycle{earlier}, n), uploaded)) {
			return
		}
	}
	c.T.Errorf("the segments are %q, want %d to %d times %q, and then %q", segments, least, most, earlier, uploaded)
}

// mergeDeletionStarts counts it as one start if several brokers have started the deletion of a segment.
func mergeDeletionStarts(segments []lifecycle) []lifecycle {
	const once = ", deletion started"
	var merged []lifecycle
	for _, segment := range segments {
		states := string(segment)
		for strings.Contains(states, once+once) {
			states = strings.Replace(states, once+once, once, 1)
		}
		merged = append(merged, lifecycle(states))
	}
	return merged
}
