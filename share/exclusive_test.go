package share

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/member"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

type claimResult = report.Result[sharestatus.Claimed]

// fakePeer is broker 2, as far as claims go. At first all members are free there.
type fakePeer struct {
	mu     sync.Mutex
	result *claimResult
	open   map[uint64]bool
}

func (p *fakePeer) send(_ context.Context, brokers []int32, _ string, c sharestatus.Claim) map[int32]claimResult {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(brokers) == 0 {
		return nil
	}
	if p.open == nil {
		p.open = map[uint64]bool{}
	}
	if p.open[c.ID] = true; c.End {
		delete(p.open, c.ID)
	}
	if p.result == nil {
		return map[int32]claimResult{2: {Report: sharestatus.Claimed{Free: true}}}
	}
	return map[int32]claimResult{2: *p.result}
}

func (p *fakePeer) answer(r *claimResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.result = r
}

// removePeer makes broker 1 the only one. It then knows all that a member holds.
func (f *fixture) removePeer() { f.view.Apply(cluster.Update{Brokers: []cluster.Broker{{ID: 1}}}) }

func (f *fixture) wantClaims(want int) {
	f.Helper()
	synctest.Wait()
	f.peer.mu.Lock()
	defer f.peer.mu.Unlock()
	if len(f.peer.open) != want {
		f.Fatalf("broker 2 has %d claims, want %d", len(f.peer.open), want)
	}
}

// loseAllDeliveries lets workers crash until n new records wait for their extra delivery.
func (f *fixture) loseAllDeliveries(n int) {
	f.Helper()
	f.set(func(r *queue.Rules) { r.DeliveryLimit = 2 })
	f.produce(n)
	for range 2 {
		w := f.worker()
		if f.describe(<-w.begin()) == "" {
			f.Fatal("no records")
		}
		w.disconnect()
		synctest.Wait()
	}
}

// fetchFor fetches until it gets something, or for a while. It returns how long that took.
func (w *worker) fetchFor(most time.Duration, want string, acks ...Ack) time.Duration {
	w.f.Helper()
	began, got := time.Now(), ""
	for ; got == "" && time.Since(began) < most; acks = nil {
		got = w.f.describe(<-w.begin(acks...))
	}
	if got != want {
		w.f.Fatalf("the worker has got %q after %v, want %q", got, time.Since(began), want)
	}
	return time.Since(began)
}

func TestExtraDeliveryComesAlone(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.loseAllDeliveries(2)
		f.produce(1)
		f.elect(1) // the stored state says which records need it
		f.peer.answer(&claimResult{})
		w := f.worker()
		f.m.Claim("g", sharestatus.Claim{Member: w.id})
		w.fetch("") // the state is loaded meanwhile
		f.m.Claim("g", sharestatus.Claim{Member: w.id, End: true})
		w.fetchFor(3*time.Second, "") // it holds a record from broker 2
		f.peer.answer(nil)
		w.fetchFor(time.Second, "0-0×3")
		w.fetchFor(20*time.Second, "")
		f.wantClaims(1)
		w.fetchFor(time.Second, "1-1×3", ack(0, 0, queue.Accept))
		w.disconnect()
		time.Sleep(member.MaxClaimPause)
		f.wantClaims(0)
		f.worker().fetch("2-2×1")
		if s := f.status(); s.Discarded != 1 || s.Accepted != 1 {
			f.Errorf("status %+v", s)
		}
	})
}

// The crash of a member ends its session on broker 2. Its fetch may still wait here.
func TestDeadMemberGetsNoExtraDelivery(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.loseAllDeliveries(2)
		w := f.worker()
		w.fetch("")
		w.fetch("0-0×3")
	})
}

func TestOneBrokerNeedsNoExtraDeliveryForALoneRecord(t *testing.T) {
	for _, company := range []bool{false, true} {
		bubble(t, func(f *fixture) {
			f.removePeer()
			f.set(func(r *queue.Rules) { r.DeliveryLimit = 2 })
			f.produce(1)
			w := f.worker()
			w.fetch("0-0×1")
			w.ack("", ack(0, 0, queue.Release))
			w.fetch("0-0×2")
			if company {
				f.produce(1)
				w.fetch("1-1×1")
			}
			w.disconnect()
			if s := f.status(); (s.Discarded == 0) != company {
				f.Errorf("with company: %t, the status is %+v", company, s)
			}
		})
	}
}

func TestClaimsDoNotWaitForEver(t *testing.T) {
	t.Run("a broker of Kafka", func(t *testing.T) {
		bubble(t, func(f *fixture) {
			f.loseAllDeliveries(2)
			f.peer.answer(&claimResult{Err: report.ErrMissing})
			f.worker().fetchFor(100*time.Millisecond, "0-0×3")
		})
	})
	t.Run("a broker is away", func(t *testing.T) {
		bubble(t, func(f *fixture) {
			f.loseAllDeliveries(2)
			f.peer.answer(&claimResult{Err: errors.New("no route")})
			if took := f.worker().fetchFor(silenceLimit+2*member.MaxClaimPause, "0-0×3"); took < silenceLimit {
				f.Errorf("the claim has waited only %v", took)
			}
			f.worker().fetchFor(100*time.Millisecond, "1-1×3")
			f.wantLog("cannot ask a broker which jobs a worker holds", 1)
		})
	})
	t.Run("the member has a long job", func(t *testing.T) {
		bubble(t, func(f *fixture) {
			f.loseAllDeliveries(2)
			f.produce(1)
			f.peer.answer(&claimResult{})
			w, lock := f.worker(), f.settings.Load().Queue.LockDuration
			if took := w.fetchFor(lock+2*member.MaxClaimPause, "2-2×1"); took < lock {
				f.Errorf("the claim has waited only %v", took)
			}
			f.wantClaims(0)
			f.peer.answer(nil)
			w.fetchFor((member.CooldownFactor+1)*lock, "0-0×3", ack(2, 2, queue.Accept))
		})
	})
}

func TestClaimsOfOtherBrokers(t *testing.T) {
	bubble(t, func(f *fixture) {
		w := f.worker()
		claim := func(broker int32, id uint64, end bool, want sharestatus.Claimed) {
			f.Helper()
			synctest.Wait()
			c, ok := sharestatus.ParseClaim(sharestatus.Claim{Member: w.id, Broker: broker, ID: id, End: end}.Name())
			if got := f.m.Claim("g", c); !ok || got != want {
				f.Fatalf("claim %+v has got %+v, want %+v", c, got, want)
			}
		}
		f.produce(1)
		claim(2, 1, false, sharestatus.Claimed{Free: true}) // before the session
		if took := w.fetchFor(claimLease+time.Second, "0-0×1"); took < claimLease {
			f.Errorf("the lease has ended after %v", took)
		}
		claim(2, 2, false, sharestatus.Claimed{Served: true})
		f.produce(1)
		w.fetch("", ack(0, 0, queue.Accept))
		claim(2, 2, false, sharestatus.Claimed{Free: true, Served: true})
		claim(2, 1, true, sharestatus.Claimed{}) // it is late
		w.fetch("")
		claim(2, 2, true, sharestatus.Claimed{})
		w.fetch("1-1×1")
		w.ack("", ack(1, 1, queue.Accept))

		// Of two brokers that want one member, that with the lower id goes first.
		f.loseAllDeliveries(2)
		f.peer.answer(&claimResult{})
		w.fetch("")
		claim(2, 3, false, sharestatus.Claimed{Served: true})
		claim(0, 4, false, sharestatus.Claimed{Free: true, Served: true})
		f.wantClaims(0)
	})
}

// stop closes the session with acknowledgements for partition 0.
func (w *worker) stop(acks ...Ack) {
	w.f.Helper()
	w.epoch = CloseEpoch
	w.ack("", acks...)
	synctest.Wait()
}

func TestCleanStop(t *testing.T) {
	const accept, release = queue.Accept, queue.Release
	for _, test := range []struct {
		name, software string
		plain          bool
		acks           []Ack
		want           string
		waiting        int64
	}{
		{name: "releases", acks: []Ack{ack(1, 4, accept, release, release, release)}, want: "2-3×1"},
		{name: "no acknowledgements", want: "1-2×1"},
		{name: "a release before an accept", acks: []Ack{ack(1, 1, release), ack(2, 2, accept), ack(3, 4, release)}, want: "3-4×1", waiting: 1},
		{name: "Java", software: "apache-kafka-java", acks: []Ack{ack(1, 1, release)}, want: "2-3×1", waiting: 1},
		{name: "Java in a plain group", software: "apache-kafka-java", plain: true, want: "1-4×2"},
		{name: "franz-go in a plain group", software: "kgo", plain: true, acks: []Ack{ack(1, 4, release)}, want: "1-2×1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			bubble(t, func(f *fixture) {
				if !test.plain {
					f.set(func(r *queue.Rules) { r.Backoff = []time.Duration{time.Hour} })
				}
				w := f.worker()
				w.connection.Software = test.software
				f.produce(1)
				w.fetch("0-0×1")
				f.produce(4)
				w.fetch("1-4×1", ack(0, 0, accept))
				w.stop(test.acks...)
				if s := f.status(); s.Waiting != test.waiting {
					f.Errorf("status %+v", s)
				}
				f.worker().fetch(test.want)
			})
		})
	}
}

func TestFirstJobCountsTheSecondTime(t *testing.T) {
	bubble(t, func(f *fixture) {
		f.set(func(r *queue.Rules) { r.DeliveryLimit, r.DeadLetterTopic = 2, "dlq.jobs" })
		f.produce(2)
		w := f.worker()
		w.fetch("0-1×1")
		w.stop(ack(0, 1, queue.Release))

		// These members may have run the jobs of broker 2 instead.
		f.peer.answer(&claimResult{Report: sharestatus.Claimed{Served: true}})
		for range 3 {
			w = f.worker()
			w.fetchFor(time.Second, "0-0×1")
			w.stop(ack(0, 0, queue.Release))
		}
		f.peer.answer(nil)
		for _, want := range []string{"0-0×1", "0-0×2"} {
			time.Sleep(time.Hour) // the share-partition stays loaded
			w = f.worker()
			w.fetchFor(time.Second, want)
			w.stop(ack(0, 0, queue.Release))
		}
		f.wantLetters("offset=0")
		f.worker().fetchFor(time.Second, "1-1×1")
	})
}
