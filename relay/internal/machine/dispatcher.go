package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// This file keeps track of the dispatcher's lanes.
//
// A batch goes through three stages, so that a new leader can repeat it with the same sequence numbers:
//
//   - It is opened: its records and its producer sequence are appended to the relay's own log (dispatcher_open.go).
//   - Once that append is committed, the caller gets the batch to send (dispatcher_send.go).
//   - The caller reports the result, and the lane goes on or pauses.

const noProducerID = -1

// dispatcher sends the queues to their targets, one batch at a time for each.
type dispatcher struct {
	limits       Limits
	state        *state.State
	journal      *journal
	payloads     *payloads
	router       *router
	batchBuilder *batchBuilder
	repairer     *repairer // acts on the findings of inspections

	leadership     func(protocol.TopicPartition) (Leadership, bool)
	targetsChanged bool            // the leaderships must be compared with those of the lanes
	loadedMS       int64           // when this leader loaded the state
	written        []state.Written // scratch space for a receipt

	producerID int64
	lanes      map[protocol.TopicPartition]*lane
	runnable   []*lane // lanes that can open or repeat a batch
	committing []*lane // lanes whose batches wait for the commit of their opening
	paused     []*lane // lanes that back off after a failure
	// These count the bytes of the batches that are built or being sent. Retries are counted apart,
	// so that targets that hang do not use up the room for first attempts.
	firstAttemptBytes, retryBytes int
	failing                       map[*lane]bool // the lanes whose attempts have failed since their last success

	writtenByKind [state.Kinds]int64 // the number of written records of each kind; reports show the kinds that are failures
}

// resumePaused makes the lanes runnable whose back-off is over.
func (d *dispatcher) resumePaused(nowMS int64) {
	d.paused = slices.DeleteFunc(d.paused, func(l *lane) bool {
		clockWentBack := nowMS < l.retryAtMS-l.backoff.Milliseconds() // it is earlier than the start of the pause
		over := nowMS >= l.retryAtMS || clockWentBack
		if over {
			d.runnable = append(d.runnable, l)
		}
		return over
	})
}

// activate makes the lanes of new queues runnable, and reports whether there were any.
func (d *dispatcher) activate() (activated bool) {
	for _, target := range d.state.Queues.TakeCreated() {
		l := d.laneOf(target)
		if !l.active {
			l.active = true
			activated = true
			d.runnable = append(d.runnable, l)
		}
	}
	return activated
}

// laneOf returns the lane of a target. A new one is not active.
func (d *dispatcher) laneOf(target protocol.TopicPartition) *lane {
	l := d.lanes[target]
	if l == nil {
		l = &lane{target: target, next: state.Batch{ProducerID: noProducerID}, maxBytes: d.limits.Batch, maxRecords: maxBatchRecords}
		d.lanes[target] = l
	}
	return l
}

func (d *dispatcher) pause(l *lane, err error, nowMS int64) {
	l.backOff(err, nowMS)
	d.paused = append(d.paused, l)
	d.failing[l] = true
}

// clearFailure forgets the failed attempts of a lane.
func (d *dispatcher) clearFailure(l *lane) {
	l.err = nil
	l.failingSinceMS = 0
	l.backoff = 0
	l.failedOnStuckRecord = false
	delete(d.failing, l)
}

// backlog returns the number of queued records whose targets have not failed.
func (d *dispatcher) backlog() int {
	records := d.state.Queues.RecordCount()
	for l := range d.failing {
		if q := d.state.Queues.Get(l.target); q != nil {
			records -= len(q.Records)
		}
	}
	return records
}

// wouldRefuse reports whether a topic is unknown, or is not likely to take a record of this size. A failing lane does not count if
// its target has only refused particular records, and would probably take this one.
func (d *dispatcher) wouldRefuse(topic string, size int32) bool {
	for l := range d.failing {
		if l.target.Topic == topic && !l.wouldAccept(size) {
			return true
		}
	}
	return d.router.partitions(topic) == 0
}
