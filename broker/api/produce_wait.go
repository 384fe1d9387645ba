package api

import (
	"cmp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/replica"
)

// produceWait is a Produce response that waits for replicas. It is encoded already, and only the
// error codes and leader hints can still change. The goroutine that completes the last partition, or the timer,
// writes the codes and releases the response. It does not block on the socket.
//
// The handler calls add for each partition, queues the response on its connection, and calls begin. The connection sends a
// queued response only once it is released.
type produceWait struct {
	*produce
	version int16

	mu         sync.Mutex
	partitions []partitionWait
	left       int                    // number of partitions without a result
	queued     *server.QueuedResponse // nil before begin
	hints      hints                  // has the endpoints of the leaders that the response names already
	timer      *time.Timer
	timeLeft   time.Duration // until the time-out, from when the timer fires
	step       time.Duration // the longest that the timer runs
	released   bool

	hasFollowers bool // one of the partitions has in-sync followers
}

// partitionWait is one partition of a produceWait.
type partitionWait struct {
	partition *replica.Partition
	codeAt    int // position of the error code in the response
	code      int16
	done      bool
	cancel    func() bool // ends the wait at the partition
}

// notifyFunc is replica.Committer.NotifyAt, or a method like it.
type notifyFunc func(c *replica.Committer, offset int64, epoch int32, notify func(error)) (cancel func() bool, done bool)

// add makes the response wait until notify reports that a partition has reached offset. It does not block. It returns false if
// the partition is there already, so that no wait is needed. codeAt is the position of the partition's error code in the response.
func (w *produceWait) add(p *replica.Partition, notify notifyFunc, offset int64, epoch int32, codeAt int) bool {
	w.mu.Lock()
	i := len(w.partitions)
	w.partitions = append(w.partitions, partitionWait{partition: p, codeAt: codeAt})
	w.left++
	w.mu.Unlock()
	// mu is not held while the callback is registered, because the callback takes it.
	cancel, done := notify(&p.Committer, offset, epoch, func(err error) { w.complete(i, err) })
	w.mu.Lock()
	defer w.mu.Unlock()
	if done { // no wait is needed, and the callback is never called, so remove the entry again
		w.partitions = w.partitions[:i]
		w.left--
		return false
	}
	w.partitions[i].cancel = cancel
	w.hasFollowers = w.hasFollowers || p.HasInSyncFollowers()
	return true
}

// begin starts the time-out. If all partitions are complete by now, the response is released before
// begin returns. If patience is not 0, the followers are excused whenever so much time has passed.
func (w *produceWait) begin(queued *server.QueuedResponse, h hints, timeout, patience time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queued = queued
	w.hints = h
	if w.left > 0 {
		w.step = cmp.Or(patience, timeout)
		w.timeLeft = timeout - w.step
		w.timer = time.AfterFunc(w.step, w.onTimer)
		return
	}
	w.release()
}

func (w *produceWait) onTimer() {
	var late []*replica.Partition
	w.mu.Lock()
	hasTime := w.timeLeft > 0 && !w.released
	if hasTime {
		w.timer.Reset(min(w.step, w.timeLeft))
		w.timeLeft -= w.step
		for _, p := range w.partitions {
			if !p.done {
				late = append(late, p.partition)
			}
		}
	}
	w.mu.Unlock()
	if !hasTime {
		w.expire()
	}
	for _, part := range late {
		w.excuseFollowers(part)
	}
}

func (w *produceWait) complete(i int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.released {
		return
	}
	p := &w.partitions[i]
	p.done = true
	p.code = w.codes.of(err)
	w.left--
	if w.left == 0 && w.queued != nil {
		w.release()
	}
}

// expire responds with REQUEST_TIMED_OUT for incomplete partitions. Their records are in the log and may
// still be replicated.
func (w *produceWait) expire() {
	var cancels []func() bool
	w.mu.Lock()
	if !w.released {
		for i := range w.partitions {
			if p := &w.partitions[i]; !p.done {
				p.code = kerr.RequestTimedOut.Code
				cancels = append(cancels, p.cancel)
			}
		}
		w.release()
	}
	w.mu.Unlock()
	for _, cancel := range cancels {
		cancel()
	}
}

// release writes the error codes into the response and releases it. The caller holds mu.
func (w *produceWait) release() {
	w.released = true
	if w.timer != nil {
		w.timer.Stop()
	}
	response := w.queued.Response()
	for i := range w.partitions {
		if p := &w.partitions[i]; p.code != 0 {
			wire.PutInt16(response.Buf[p.codeAt:], p.code)
			response.ErrorCode = p.code
		}
	}
	if response.ErrorCode != 0 && w.version >= 10 {
		w.nameNewLeaders(response)
	}
	w.queued.Release()
}

// nameNewLeaders adds a hint for each partition whose leader has changed during the wait.
func (w *produceWait) nameNewLeaders(response *server.Response) {
	w.hints.snapshot = w.view.Snapshot()
	var late []lateHint
	for _, p := range w.partitions {
		if p.code != kerr.NotLeaderForPartition.Code {
			continue
		}
		if hint := w.hints.leader(p.partition.TopicPartition(), p.partition); hint.epoch >= 0 { // the new leader is known
			late = append(late, lateHint{p.codeAt, hint})
		}
	}
	if len(late) > 0 {
		insertHints(response, late, w.hints.nodes)
	}
}
