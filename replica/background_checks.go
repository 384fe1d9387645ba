package replica

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// checkISRs runs twice per replica.lag.time.max.ms, and removes lagging followers from the ISR. A follower usually joins the ISR
// when it fetches. If that has failed, checkISRs adds it. It looks only at the "unsettled" leaders: the partitions whose ISR or
// high watermark can still change without a new request.
func (r *Replicas) checkISRs(ctx context.Context) {
	async.Every(ctx, max(r.shared.lagMax/2, time.Millisecond), func(now time.Time) {
		r.shared.isrLog.flush() // logs how many lines about ISR changes were suppressed
		for _, p := range r.unsettledLeaders() {
			p.tracker.maybeShrinkISR(now)
			p.tracker.maybeExpandISR()
			p.Committer.updateHighWatermark() // a follower that lags and is not in sync no longer holds back the high watermark
		}
		// A leader on a stalled disk should step down once another replica is in sync. It does so by answering the controller's
		// LeaderAndIsr request with an error (hanging.go). So ask the controller for such a request.
		if r.Roles.hasReplaceableStalledLeader() {
			r.Roles.askForRoles()
		}
	})
}

// brokerStatus is what this broker knows about the brokers of the cluster at one time.
type brokerStatus struct {
	registered []cluster.Broker
	links      cluster.Links // which brokers can reach each other
	silent     []int32       // the brokers that do not answer this broker's probes
}

func (b *brokerStatus) differsFrom(s *cluster.Snapshot) bool {
	return !sameBrokers(s.Brokers(), b.registered) || !s.Links().Equal(b.links) || !slices.Equal(s.SilentBrokers(), b.silent)
}

func sameBrokers(a, b []cluster.Broker) bool {
	return slices.EqualFunc(a, b, func(a, b cluster.Broker) bool { return a.ID == b.ID })
}

// watchBrokers calls brokersChanged whenever brokers come or go, or the network between them breaks or recovers.
func (r *Replicas) watchBrokers(ctx context.Context) {
	known := brokerStatus{registered: r.shared.view.Snapshot().Brokers(), links: cluster.Links{}}
	r.fetchers.noteBrokers(len(known.registered)) // the number of fetchers depends on the number of brokers
	for {
		s, err := r.shared.view.Wait(ctx, known.differsFrom)
		if err != nil {
			return
		}
		r.brokersChanged(known, s)
		known = brokerStatus{registered: s.Brokers(), links: s.Links(), silent: s.SilentBrokers()}
	}
}

func (r *Replicas) brokersChanged(before brokerStatus, current *cluster.Snapshot) {
	for _, b := range before.registered {
		if _, alive := current.Broker(b.ID); !alive {
			r.fetchers.interruptFrom(b.ID) // a dead leader may never close its connections
			// This broker may now be alone in an ISR. If it then loses committed records in a crash, the saved high watermark
			// shows the loss. The absent broker may still have those records.
			r.store.SaveHighWatermarksSoon()
		}
	}
	r.fetchers.interruptRepaired(before.silent, current.SilentBrokers()) // reconnects to the brokers that answer again
	r.fetchers.noteBrokers(len(current.Brokers()))
	r.elections.wake() // an elected replica may be waiting for one of the brokers

	hadBrokenLink := !before.links.AllWork()
	for _, p := range r.unsettledLeaders() {
		if hadBrokenLink { // it may have kept followers out of the ISR
			p.tracker.maybeExpandISR()
		}
		// A follower that was about to join the ISR stops holding back the high watermark when its broker dies. No fetch
		// would notice that: unlike Kafka's, our followers stop fetching a partition whose records they all have.
		p.Committer.updateHighWatermark()
	}
}
