package share

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/share/state"
)

var key0 = state.Key{Group: "g", TopicID: jobsID}

func TestLeadershipGoesAndComesBack(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(4)
		w := f.worker()
		w.limits.MaxWait = time.Hour
		w.fetch("0-3×1")
		f.elect(1) // a new epoch of the same leader changes nothing
		fetch := w.begin(ack(1, 1, queue.Accept))
		f.elect(2)
		f.want(<-fetch, "NOT_LEADER_FOR_PARTITION")
		w.ack("ack:NOT_LEADER_FOR_PARTITION", ack(0, 0, queue.Accept))

		// The other leader has an acknowledgement stored.
		f.store.Write(key0, state.Update{StateEpoch: 1, LeaderEpoch: f.epoch, Batches: []state.Batch{{First: 2, Last: 2, State: state.Acknowledged}}}, func(_ bool, err error) { f.must(err) })
		f.elect(1)
		w.ack("ack:UNKNOWN_TOPIC_OR_PARTITION", ack(0, 0, queue.Accept))
		w.fetch("0-0×1 3-3×1")
	})
}

// The broker withdraws a topic that it must not serve, as it does with the logs that a restore protects.
func TestWithdrawnTopic(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(1)
		w := f.worker()
		w.limits.MaxWait = time.Hour
		w.fetch("0-0×1")
		began, fetch := time.Now(), w.begin()
		f.replicas.Roles.Withdraw("jobs")
		if resp := <-fetch; resp.Results[0].Err == nil || time.Since(began) > 0 {
			f.Errorf("%q after %v", f.describe(resp), time.Since(began))
		}
		w.ack("ack:NOT_LEADER_FOR_PARTITION", ack(0, 0, queue.Accept))
		f.wantStoredStart(0)
	})
}

func TestFencedLeaderAnswersNoAcknowledgement(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(2)
		w := f.worker()
		w.fetch("0-1×1")
		f.store.Read(key0, f.epoch+1, func(state.State, error) {})
		w.ack("ack:NOT_LEADER_FOR_PARTITION", ack(0, 0, queue.Accept))
		w.fetch("NOT_LEADER_FOR_PARTITION")
	})
}

// A leader that was paused or cut off does not know that it has a successor.
func TestReplacedLeaderHandsOutNothing(t *testing.T) {
	for name, failure := range map[string]error{"it reaches the coordinator": nil, "it is cut off": kerr.CoordinatorNotAvailable} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				w := f.worker()
				w.fetch("")
				f.produce(2)
				f.store.Read(key0, f.epoch+1, func(state.State, error) {})
				f.store.fail(failure)
				time.Sleep(time.Second)
				w.limits.MaxWait = time.Minute
				for _, r := range (<-w.begin()).Results {
					if len(r.Deliveries) > 0 {
						f.Errorf("the member got %v", r.Deliveries)
					}
				}
			})
		})
	}
}

// One late response may be old, because the leader was paused. Several mean that the coordinator is slow.
func TestSlowCoordinator(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.worker()
		w.fetch("")
		f.produce(2)
		time.Sleep(time.Second)
		f.store.checkTakes = 3 * time.Second
		w.limits.MaxWait = time.Minute
		began := time.Now()
		f.want(<-w.begin(), "0-1×1")
		if took := time.Since(began); took != 6*time.Second {
			f.Errorf("the records came after %v, want after two checks of 3s", took)
		}
	})
}

func TestCoordinatorIsAway(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(2)
		f.store.fail(kerr.CoordinatorNotAvailable)
		w := f.worker()
		w.limits.MaxWait = time.Minute
		fetch := w.begin()
		time.Sleep(10 * time.Second)
		f.store.fail(nil)
		f.want(<-fetch, "0-1×1")
		f.wantLog("cannot load", 1)

		f.store.fail(kerr.CoordinatorNotAvailable)
		w.ack("ack:KAFKA_STORAGE_ERROR", ack(0, 0, queue.Accept))
		f.store.fail(nil)
		w.ack("", ack(0, 0, queue.Accept)) // the member still holds the record

		f.store.fail(kerr.CoordinatorNotAvailable)
		time.Sleep(40 * time.Second) // the lock ends all the same, and that is stored later
		f.store.fail(nil)
		time.Sleep(machine.RetryPause)
		synctest.Wait() // the next attempt is due at this very moment
		f.wantLog("cannot store", 2)
		f.elect(2)
		f.elect(1)
		w.fetch("1-1×2")
	})
}

func TestResetOffsetsAreSeen(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(4)
		w := f.worker()
		w.fetch("0-3×1")
		w.ack("", ack(0, 3, queue.Accept))

		f.store.Replace(key0, 2, 3, f.must) // the leader is not told
		f.worker().fetch("3-3×1")

		f.store.Replace(key0, 3, 1, f.must)
		f.m.Reset(key0)
		w.fetch("1-3×1")

		delete(f.store.states, key0)
		f.m.Reset(key0)
		w.fetch("UNKNOWN_SERVER_ERROR")
		if s := f.m.Status("g"); len(s) != 0 {
			f.Errorf("a deleted group has the status %+v", s)
		}
	})
}

// After a restore or an unclean election, new records get offsets that the group has finished.
func TestStateIsPastTheLogEnd(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(4)
		f.store.Replace(key0, 1, 100, f.must)
		w := f.worker()
		w.fetch("")
		f.produce(1)
		w.fetch("4-4×1")
		f.wantLog("past the end of its log", 1)
	})
}

func TestIdleGroupHasNoTimerAndNoWrite(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.produce(1)
		w := f.worker()
		w.fetch("0-0×1")
		w.ack("", ack(0, 0, queue.Accept))
		time.Sleep(time.Minute)
		synctest.Wait()
		writes := f.store.writes
		for range 100 {
			w.fetch("")
		}
		if p := f.m.loaded(key0); f.store.writes != writes || p.timerAt != queue.Never {
			f.Errorf("%d writes, and a timer at %v", f.store.writes-writes, p.timerAt)
		}
	})
}

func TestBackoffOutlastsTheMembers(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.Backoff = []time.Duration{time.Hour} })
		f.produce(1)
		w := f.worker()
		w.fetch("0-0×1")
		w.ack("", ack(0, 0, queue.Release))
		due := time.Now().Add(time.Hour)
		w.disconnect()
		time.Sleep(59 * time.Minute)
		if s := f.status(); s.Waiting != 1 || s.NextRetryMS != due.UnixMilli() {
			f.Errorf("status %+v", s)
		}
		w = f.worker()
		w.limits.MaxWait = 2 * time.Minute
		w.fetch("0-0×2")
	})
}
