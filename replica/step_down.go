package replica

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// stepDowns gives up the leaderships of damaged logs, so that clients get an intact replica without waiting for the repair. It
// resigns, as on a disk that hangs (hanging.go), and the controller elects another member of the ISR.
//
// A leader steps down only if a replica in sync has the damaged records, and only once for the same damage. So the leadership does
// not go back and forth between replicas that are all damaged.
type stepDowns struct {
	roles   *Roles
	repairs *repairs
	wakeup  chan struct{}
	// handled has, for each damaged log, when the newest damage was found for which this broker has stepped down. Only the
	// method run uses it.
	handled map[protocol.TopicPartition]time.Time
}

// stepDownInterval is how often the damaged logs are looked at. This broker may become their leader, or get followers in sync.
const stepDownInterval = time.Second

// run works until ctx ends. After new damage it first steps down where it can, and then wakes the repairs.
func (s *stepDowns) run(ctx context.Context) {
	for {
		var again <-chan time.Time
		if damaged := s.repairs.damage.Partitions(); len(damaged) > 0 {
			s.round(ctx, damaged)
			async.Signal(s.repairs.wakeup)
			again = time.After(stepDownInterval)
		} else {
			clear(s.handled)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wakeup:
		case <-again:
		}
	}
}

// round gives up the leaderships of those damaged logs that another replica can serve. It first waits for their hand-over.
func (s *stepDowns) round(ctx context.Context, damaged []protocol.TopicPartition) {
	leaving := map[*Partition]*role{}
	var handingOver []*Partition
	for _, tp := range damaged {
		p := s.repairs.table.get(tp)
		if p == nil {
			continue
		}
		current := p.roleState.Load()
		if !current.leads() || !s.roles.othersInSync(current.isr) {
			continue
		}
		d, found := s.findReplaceable(ctx, p, current)
		if !found {
			continue
		}
		s.handled[tp] = d.Found
		leaving[p] = current
		p.Committer.acks.beginHandOver(current.leaderEpoch)
		if d.To <= current.log.HighWatermark() { // otherwise the followers cannot get past the damage
			handingOver = append(handingOver, p)
		}
	}
	if len(leaving) == 0 {
		return
	}
	awaitReadyForHandOver(ctx, handingOver)
	for p, leader := range leaving {
		s.resign(p, leader.leaderEpoch)
	}
	s.roles.events.deliver()
	s.roles.askForRoles() // the controller learns of the resignations from the response; see refuseResignedEpoch
}

// findReplaceable returns new damage of a leader's log that another leader would not have.
func (s *stepDowns) findReplaceable(ctx context.Context, p *Partition, leader *role) (d replicastatus.Damage, found bool) {
	all := leader.log.Damage()
	slices.SortFunc(all, func(a, b replicastatus.Damage) int { return b.Found.Compare(a.Found) })
	others := donors{partition: p, peers: s.repairs.peers}
	for _, d := range all {
		first := max(d.From, leader.log.StartOffset())
		if first >= d.To || d.State != replicastatus.DamageFound || !d.Found.After(s.handled[p.tp]) {
			continue
		}
		if first >= leader.log.HighWatermark() { // the records are not committed, so any member of the ISR can do without them
			return d, true
		}
		for offer, err := range others.offers(ctx)(first) {
			if err == nil && offer.InSync && record.BeginsIntact(offer.Batches) {
				return d, true
			}
		}
	}
	return replicastatus.Damage{}, false
}

// resign gives up a leadership, unless its epoch has ended.
func (s *stepDowns) resign(p *Partition, epoch int32) {
	p.roleState.changeMu.Lock()
	defer p.roleState.changeMu.Unlock()
	if current, leads := p.Leads(); !leads || current != epoch {
		return
	}
	p.swapper().resign(epoch)
	s.roles.events.add(RoleEvent{Partition: p.tp, Role: None, Epoch: epoch, Cause: FailedDirectory})
	s.roles.logger.Warn("this leader's log is damaged, so it leaves the leadership to another replica", "partition", p.tp.String())
}
