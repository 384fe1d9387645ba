package share

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// groupMembers plays the group's coordinator. It does not respond while f.members is nil.
func (f *fixture) groupMembers(context.Context, []string) (map[string][]string, error) {
	if ids := f.members.Load(); ids != nil {
		return map[string][]string{"g": *ids}, nil
	}
	return nil, kerr.CoordinatorNotAvailable
}

// beginLongJob returns a member that holds offset 0 with a session lock.
func (f *fixture) beginLongJob() *worker {
	f.set(func(q *queue.Rules) { q.SessionLock = true })
	f.produce(1)
	w := f.worker()
	f.members.Store(&[]string{w.id})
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
				f.members.Store(nil)
				time.Sleep(silentAfter)
				if killed {
					w.disconnect()
				}
				time.Sleep(50 * time.Second)
				other.fetch("")
				f.wantLog("they keep their records meanwhile", 1)

				f.members.Store(&[]string{other.id})
				time.Sleep(lockCheckInterval)
				other.fetch("0-0×2")
				w.ack("SHARE_SESSION_NOT_FOUND", ack(0, 0, queue.Accept))
				f.wantLog("its session locks end", 1)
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
		time.Sleep(silentAfter + 2*lockCheckInterval)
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
