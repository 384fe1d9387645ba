package share

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

func TestSessionEpochs(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(3)
		w := f.worker()
		at := func(epoch int32) *worker { w.epoch = epoch; return w }
		at(1).fetch("SHARE_SESSION_NOT_FOUND")
		at(-1).fetch("SHARE_SESSION_NOT_FOUND")
		at(0).ack("INVALID_SHARE_SESSION_EPOCH")
		at(0).fetch("INVALID_REQUEST", ack(0, 0, queue.Accept))
		at(0).fetch("0-2×1")
		at(2).fetch("INVALID_SHARE_SESSION_EPOCH")
		at(-2).ack("INVALID_SHARE_SESSION_EPOCH")
		at(1).ack("", ack(0, 0, queue.Accept))
		at(0).fetch("") // on the same connection, the member keeps its records

		f.m.sessions.get(sessionKey{"g", w.id}).epoch = math.MaxInt32
		at(math.MaxInt32).fetch("")
		at(1).fetch("")
		at(-1).ack("", ack(1, 1, queue.Accept))
		at(2).fetch("SHARE_SESSION_NOT_FOUND")
		f.worker().fetch("2-2×2")
	})
}

func TestSessionMovesToAnotherConnection(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(1)
		old, again := f.worker(), f.worker()
		old.fetch("0-0×1")
		again.id = old.id
		again.fetch("0-0×2")
		old.disconnect()
		synctest.Wait()
		again.ack("", ack(0, 0, queue.Accept))
	})
}

func TestForgottenPartition(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(2)
		w := f.worker()
		w.fetch("0-1×1")
		f.produce(1)
		f.want(<-w.send(Request{Fetch: true, Limits: w.limits, Forgotten: []PartitionID{jobs0}}), "")
		w.ack("", ack(0, 0, queue.Accept))
		w.disconnect()
		synctest.Wait()
		f.worker().fetch("1-1×2 2-2×1")
	})
}

// The records of a worker have not failed if the broker closes its connection in order to stop.
func TestStopCountsNoDelivery(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(1)
		w := f.worker()
		w.fetch("0-0×1")
		close(f.draining)
		w.disconnect()
		synctest.Wait()
		f.elect(2)
		f.elect(1)
		f.worker().fetch("0-0×1")
	})
}

func TestThousandsOfSessions(t *testing.T) {
	bubble(t, func(f *fixture) {
		var workers []*worker
		for range 2000 {
			w := f.worker()
			w.limits.MaxWait = 0
			w.fetch("")
			workers = append(workers, w)
		}
		began, late := time.Now(), f.worker()
		if late.fetch("SHARE_SESSION_LIMIT_REACHED"); time.Since(began) != late.limits.MaxWait {
			f.Errorf("the refusal came after %v", time.Since(began))
		}
		f.produce(1)
		workers[0].fetch("0-0×1")
		for _, w := range workers {
			w.disconnect()
		}
		time.Sleep(machine.KeepUnused + time.Second)
		f.m.mu.RLock()
		groups := len(f.m.partitions)
		f.m.mu.RUnlock()
		if n := f.m.memory.Used(); n != 0 || groups != 0 {
			f.Errorf("%d bytes and %d groups are left", n, groups)
		}
		f.worker().fetch("0-0×2")
	})
}

func TestMemoryLimit(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(1000, 10)
		w := f.worker()
		w.fetch("0-999×1")
		f.m.memory.Limit = f.m.memory.Used() + 100
		f.worker().fetch("SHARE_SESSION_LIMIT_REACHED")
		f.wantLog("Raise gracchus.share.memory.bytes", 1)
		var every2nd []Ack
		for offset := int64(1); offset < 1000; offset += 2 {
			every2nd = append(every2nd, ack(offset, offset, queue.Accept))
		}
		w.fetch("", every2nd...) // no new records while the state is large
		for i := range every2nd {
			every2nd[i] = ack(int64(2*i), int64(2*i), queue.Accept)
		}
		w.fetch("1000-1009×1", every2nd...)
	})
}

func TestPartitionErrors(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.worker()
		w.partitions = []PartitionID{jobs0, {jobsID, 9}, {protocol.TopicID{9}, 0}}
		w.fetch("UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID")
		synctest.Wait()
		f.produce(2)
		w.fetch("0-1×1 UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID")
		began := time.Now()
		if w.fetch("UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_ID"); time.Since(began) == 0 {
			f.Error("errors that the client knows end the wait")
		}

		f.produce(1)
		w.mayRead = func(string) bool { return false } // the right was revoked
		w.fetch("TOPIC_AUTHORIZATION_FAILED ack:TOPIC_AUTHORIZATION_FAILED TOPIC_AUTHORIZATION_FAILED UNKNOWN_TOPIC_ID", ack(0, 1, queue.Accept))
		if s := f.status(); s.Unacknowledged != 2 || s.Ready != 1 {
			f.Errorf("status %+v", s)
		}

		for i := range int32(2 * maxUnknownPartitions) {
			w.partitions = append(w.partitions, PartitionID{jobsID, i})
		}
		w.fetch("INVALID_REQUEST")
	})
}
