package controller

import (
	"slices"
	"time"
)

// firstRebalance is the time from the start of a term to its first rebalance, as with
// Kafka's controller.
const firstRebalance = 5 * time.Second

// rebalanceAfter schedules the next rebalance, if auto.leader.rebalance.enable is set.
func (t *term) rebalanceAfter(wait time.Duration) {
	if t.cfg.Settings.Broker().Leaders.AutoRebalance {
		t.rebalanceTimer = time.AfterFunc(wait, func() { t.c.inbox.put(func(e *events) { e.rebalance = true }) })
	}
}

// rebalance finds brokers that have lost too many leaderships. Then continueRebalance makes preferred
// replicas leaders again.
func (t *term) rebalance() error {
	leaders := t.cfg.Settings.Broker().Leaders
	t.rebalanceAfter(leaders.ImbalanceCheck)
	t.imbalanced = t.st.imbalanced(leaders.ImbalancePercentage)
	if len(t.imbalanced) > 0 {
		t.logger.Info("moving leaderships back to preferred replicas", "partitions", len(t.imbalanced))
	}
	return nil
}

func (t *term) leadersWait() bool { return len(t.imbalanced) > 0 }

// continueRebalance moves the next leaderships back.
func (t *term) continueRebalance() error {
	n := min(t.paces.elections.next(), len(t.imbalanced))
	defer t.paces.elections.took(n, time.Now())
	next := slices.DeleteFunc(t.imbalanced[:n:n], func(p *partition) bool {
		known, _ := t.st.partition(p.TopicPartition)
		return p != known || p.status == statusDeleting || p.state.Leader == p.preferred()
	})
	t.imbalanced = t.imbalanced[n:]
	return t.electAll(electPreferred, next)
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
