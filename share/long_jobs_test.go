package share

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// describeGroups plays the group's coordinator. It does not respond while f.group is nil.
func (f *fixture) describeGroups(context.Context, []string) (map[string]sharestatus.Group, error) {
	if g := f.group.Load(); g != nil {
		return map[string]sharestatus.Group{"g": *g}, nil
	}
	return nil, kerr.CoordinatorNotAvailable
}

func (w *worker) asList() sharestatus.MemberIDs { return sharestatus.MemberIDs{[]byte(w.id)} }

// beginLongJob returns a member that holds offset 0 with a session lock.
func (f *fixture) beginLongJob() *worker {
	f.set(func(q *queue.Rules) { q.SessionLock = true })
	f.produce(1)
	w := f.worker()
	f.group.Store(&sharestatus.Group{Members: w.asList()})
	w.fetch("0-0×1")
	return w
}

func TestSessionLockKeepsTheConnectionOpen(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.beginLongJob()
		for range 3 * 60 {
			time.Sleep(time.Minute)
			if !w.keptOpen.Swap(false) {
				f.Fatal("the connection has been idle for a minute")
			}
		}
		f.worker().fetch("")
		jobs := f.m.Peek(t.Context(), "g", &sharestatus.JobsQuery{Topic: "jobs", Limit: 1}).Jobs
		if len(jobs) != 1 || jobs[0].Member != w.id || jobs[0].DueMS != 0 {
			f.Errorf("the jobs are %+v, want one of %s without a due time", jobs, w.id)
		}
		w.ack("", ack(0, 0, queue.Accept))
		w.keptOpen.Store(false)
		time.Sleep(time.Minute)
		if w.keptOpen.Load() {
			f.Error("the connection is kept open without a lock")
		}
	})
}

func TestSessionLockEndsWithTheMembership(t *testing.T) {
	for name, killed := range map[string]bool{"frozen": false, "killed": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				w, other := f.beginLongJob(), f.worker()
				f.group.Store(nil)
				time.Sleep(silentAfter)
				if killed {
					w.disconnect()
				}
				time.Sleep(4 * holderCheckInterval)
				other.fetch("")
				f.wantLog("they keep their records meanwhile", 1)

				f.group.Store(&sharestatus.Group{Members: other.asList()})
				time.Sleep(holderCheckInterval)
				other.fetch("0-0×2")
				w.ack("SHARE_SESSION_NOT_FOUND", ack(0, 0, queue.Accept))
				f.wantLog("its jobs are delivered again", 1)
			})
		})
	}
}

func TestSessionLockOutlivesAnIdleConnection(t *testing.T) {
	bubble(t, func(f *fixture) {
		w, other := f.beginLongJob(), f.worker()
		time.Sleep(9 * time.Minute)
		w.disconnect()
		time.Sleep(time.Hour)
		other.fetch("")

		w.connect()
		f.produce(1)
		w.fetch("1-1×1", ack(0, 0, queue.Accept))
		w.disconnect() // this connection was not idle, so the worker has crashed
		synctest.Wait()
		other.fetch("1-1×2")
	})
}

func TestSessionWithoutConnectionEndsWithItsLocks(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.beginLongJob()
		time.Sleep(time.Minute)
		w.disconnect()
		synctest.Wait()
		w.connect()
		w.ack("", ack(0, 0, queue.Accept))
		time.Sleep(silentAfter + 2*holderCheckInterval)
		if n := f.m.sessions.len(); n != 0 {
			f.Errorf("the broker has %d sessions, want none", n)
		}
	})
}

func TestSessionLockOfAForgottenRecordExpires(t *testing.T) {
	for name, forget := range map[string]func(*worker){
		"a failed write": func(w *worker) {
			w.f.store.fail(kerr.CoordinatorNotAvailable)
			w.ack("ack:KAFKA_STORAGE_ERROR", ack(0, 0, queue.Accept))
			w.f.store.fail(nil)
		},
		"a refused request": func(w *worker) { w.ack("ack:INVALID_REQUEST", ack(0, math.MaxInt64, queue.Accept)) },
		"a new session": func(w *worker) {
			w.epoch = OpenEpoch
			w.fetch("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				forget(f.beginLongJob())
				f.worker().fetch("")
				time.Sleep(f.settings.Load().Queue.LockDuration)
				f.worker().fetch("0-0×2")
			})
		})
	}
}

func TestSessionLockOutlivesThePollInterval(t *testing.T) {
	bubble(t, func(f *fixture) {
		w, other := f.beginLongJob(), f.worker()
		time.Sleep(5 * time.Minute)
		f.group.Store(&sharestatus.Group{Left: w.asList()})
		time.Sleep(time.Minute)
		f.group.Store(&sharestatus.Group{}) // of a new coordinator
		time.Sleep(time.Hour)
		other.fetch("")
		w.disconnect()
		time.Sleep(holderCheckInterval)
		other.fetch("0-0×2")
	})
}

func TestWhichTimedLocksOutliveAnIdleConnection(t *testing.T) {
	for _, c := range []struct {
		prefetch       int32
		software, want string
	}{{1, "kgo", ""}, {1, "librdkafka", "0-0×2"}, {0, "kgo", "0-0×2"}} {
		bubble(t, func(f *fixture) {
			f.set(func(q *queue.Rules) { q.Prefetch = c.prefetch })
			f.produce(1)
			w := f.worker()
			w.connection.Software = c.software
			f.group.Store(&sharestatus.Group{Members: w.asList()})
			w.fetch("0-0×1")
			time.Sleep(silentAfter)
			w.disconnect()
			time.Sleep(2 * holderCheckInterval)
			f.worker().fetch(c.want)
		})
	}
}

func TestLockAllowsForTheJobsOfOtherLeaders(t *testing.T) {
	here, both := [][16]byte{jobsID}, [][16]byte{jobsID, protocol.TopicID{2}}
	for _, c := range []struct {
		topics   [][16]byte
		software string
		locks    time.Duration
	}{{both, "kgo", 2}, {here, "kgo", 1}, {both, "librdkafka", 1}} {
		bubble(t, func(f *fixture) {
			f.set(autoPrefetch)
			f.produce(1)
			w, other := f.worker(), f.worker()
			w.connection.Software = c.software
			f.group.Store(&sharestatus.Group{Members: w.asList(), Topics: c.topics})
			w.fetch("0-0×1")
			time.Sleep(c.locks*f.settings.Load().Queue.LockDuration - time.Second)
			other.fetch("")
			time.Sleep(time.Second)
			other.fetch("0-0×2")
		})
	}
}
