package share

import (
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// groupsWith plays the watcher of the groups' settings.
func (f *fixture) groupsWith(wanted func(*queue.Rules) bool) []string {
	if wanted(&f.settings.Load().Queue) {
		return []string{"g"}
	}
	return nil
}

func expireAfterAnHour(q *queue.Rules) {
	q.MessageTTL = time.Hour
	q.DeadLetterTopic = "dlq.jobs"
}

func TestRecordsExpireWithoutAWorker(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		bubble(t, func(f *fixture) {
			f.set(expireAfterAnHour)
			f.set(func(q *queue.Rules) { q.OrderByKey = ordered })
			f.group.Store(&sharestatus.Group{Topics: [][16]byte{jobsID}})
			w := f.worker()
			w.fetch("")
			w.disconnect()
			f.elect(2)
			f.elect(1)
			f.appendKeys(record.Gzip, 0, "a", "a", "a")
			f.produce(2500)
			time.Sleep(time.Hour - time.Second)
			f.wantLetters()
			f.appendKeys(record.None, 0, "a")
			time.Sleep(2 * unattendedInterval)
			f.wantLetters(slices.Repeat([]string{"The record has expired"}, 2503)...)
			if n := len(f.m.all()); n != 1 {
				f.Errorf("%d share-partitions are loaded, want only the one that has a start offset", n)
			}
			f.worker().fetch("2503-2503×1")
		})
	}
}

func TestExpiryEndsAWaitAndFreesItsKey(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(expireAfterAnHour)
		f.set(func(q *queue.Rules) {
			q.OrderByKey = true
			q.Backoff = []time.Duration{10 * time.Hour}
		})
		f.appendKeys(record.None, 0, "a")
		time.Sleep(30 * time.Minute)
		f.appendKeys(record.None, 0, "b", "a")
		w := f.worker()
		w.fetch("0-1×1")
		w.fetch("", ack(0, 1, queue.Release))
		f.set(func(q *queue.Rules) { q.Paused = true })
		time.Sleep(40 * time.Minute)
		f.wantLetters()
		f.set(func(q *queue.Rules) { q.Paused = false })
		time.Sleep(2 * unattendedInterval)
		f.wantLetters("count=1 message=The record has expired")
		w.fetch("2-2×1")
	})
}

func TestNewLeaderReportsWaitingRecordsWithoutAWorker(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(q *queue.Rules) { q.Backoff = []time.Duration{time.Hour} })
		f.group.Store(&sharestatus.Group{Topics: [][16]byte{jobsID}})
		f.produce(3)
		f.worker().acknowledgeAll(queue.Release)
		f.elect(2)
		f.elect(1)
		time.Sleep(unattendedInterval)
		if got := f.m.Status("g"); len(got) != 1 || got[0].Waiting != 3 {
			f.Errorf("the status is %+v, want 3 waiting records", got)
		}
	})
}
