package share

import (
	"strconv"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// orderDistinctKeys turns the order on, and appends thousands of records that all have different keys.
func (f *fixture) orderDistinctKeys(thousands int) {
	f.set(func(q *queue.Rules) { q.OrderByKey = true })
	keys := make([]string, 1000)
	for batch := range thousands {
		for i := range keys {
			keys[i] = strconv.Itoa(batch*len(keys) + i)
		}
		f.appendKeys(record.None, 0, keys...)
	}
}

// acknowledgeAll acknowledges records with one type until a fetch gets none. It returns their number.
func (w *worker) acknowledgeAll(ackType byte) (records int64) {
	var acks []Ack
	for more := true; more; more = len(acks) > 0 {
		resp := <-w.begin(acks...)
		w.f.must(resp.Err)
		acks = nil
		for _, r := range resp.Results {
			r.Release()
			for _, d := range r.Deliveries {
				acks = append(acks, ack(d.First, d.Last, ackType))
				records += d.Len()
			}
		}
	}
	return records
}

func TestDrainedQueueGivesItsMemoryBack(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.orderDistinctKeys(1)
		f.orderDistinctKeys(10)
		done := f.worker().acknowledgeAll(queue.Accept)
		if used := f.m.memory.Used(); done != 11_000 || used > 8<<10 {
			f.Errorf("%d bytes are used after %d records", used, done)
		}
	})
}

func TestFullQueueTakesWorkersAndDrains(t *testing.T) {
	bubble(t, func(f *fixture) {
		const limit = 30_000
		f.m.memory.Limit = limit
		f.set(func(q *queue.Rules) { q.Backoff = []time.Duration{time.Minute} })
		f.orderDistinctKeys(3)
		failing := f.worker()
		failing.limits.MaxRecords = 20 // the limit cannot stop records in flight from failing, and then they take more
		failing.acknowledgeAll(queue.Release)
		if used := f.m.memory.Used(); used > limit {
			f.Errorf("%d bytes are used", used)
		}
		f.m.memory.Add(limit) // other queues take the rest
		time.Sleep(2 * time.Minute)
		if done := f.worker().acknowledgeAll(queue.Accept); done != 3000 {
			f.Errorf("a new worker has finished %d records, want all", done)
		}
	})
}

func TestPeekLeavesMemoryForWorkers(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.orderDistinctKeys(5)
		f.worker().fetch("0-999×1")
		f.m.memory.Add(f.m.memory.Limit / 2)
		before := f.m.memory.Used()
		f.m.all()[0].finder.readKeysAhead()
		if grown := f.m.memory.Used() - before; grown > 0 {
			f.Errorf("the state has grown by %d bytes", grown)
		}
	})
}
