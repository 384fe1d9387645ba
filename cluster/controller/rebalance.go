package controller

import (
	"slices"
	"time"
)

// firstRebalance is the time from the start of a term to its first rebalance, as with
// Kafka's controller.
const firstRebalance = 5 * time.Second

// rebalanceAfter schedules the next rebalance, if auto.leader.rebalance.enable is set.
func (e *elector) rebalanceAfter(wait time.Duration) {
	if e.cfg.Settings.Broker().Leaders.AutoRebalance {
		e.rebalanceTimer = time.AfterFunc(wait, func() { e.inbox.put(func(e *events) { e.rebalance = true }) })
	}
}

// rebalance finds brokers that have lost too many leaderships. Then continueRebalance makes preferred
// replicas leaders again.
func (e *elector) rebalance() error {
	leaders := e.cfg.Settings.Broker().Leaders
	e.rebalanceAfter(leaders.ImbalanceCheck)
	e.imbalanced = e.st.imbalanced(leaders.ImbalancePercentage)
	if len(e.imbalanced) > 0 {
		e.logger.Info("moving leaderships back to preferred replicas", "partitions", len(e.imbalanced))
	}
	return nil
}

// continueRebalance moves the next leaderships back.
func (e *elector) continueRebalance() error {
	n := min(e.pace.next(), len(e.imbalanced))
	defer e.pace.took(n, time.Now())
	next := slices.DeleteFunc(e.imbalanced[:n:n], func(p *partition) bool {
		return !e.st.isCurrent(p) || p.status == statusDeleting || p.state.Leader == p.preferred()
	})
	e.imbalanced = e.imbalanced[n:]
	return e.electAll(electPreferred, next, nil)
}

// imbalanced returns the partitions, in order, whose preferred replica could lead but does
// not. It includes only partitions of brokers over the limit: other brokers lead more than
// percentage percent of the partitions that prefer this broker.
func (s *state) imbalanced(percentage int32) []*partition {
	type leaderCount struct{ all, elsewhere int }
	counts := map[int32]*leaderCount{} // by preferred leader
	elsewhere := s.selectPartitions(func(p *partition) bool {
		if p.status == statusDeleting {
			return false
		}
		count := counts[p.preferred()]
		if count == nil {
			count = &leaderCount{}
			counts[p.preferred()] = count
		}
		count.all++
		if !p.stored || p.state.Leader == p.preferred() {
			return false
		}
		count.elsewhere++
		return true
	})
	var moving []*partition
	for _, p := range elsewhere {
		count := counts[p.preferred()]
		tooMany := int64(count.elsewhere)*100 > int64(count.all)*int64(percentage)
		if tooMany && s.online(p.preferred(), p.TopicPartition) && slices.Contains(p.state.ISR, p.preferred()) {
			moving = append(moving, p)
		}
	}
	return moving
}
