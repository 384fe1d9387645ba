package controller

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// isrLog logs the replicas that the controller removes from ISRs on its own decision. Changes that a leader proposes are logged
// by that leader. One failure can affect thousands of partitions, so record only counts the removals, and flush logs one line for
// each broker and reason. isrLog is not safe for concurrent use.
type isrLog struct {
	limit   loglimit.Limit
	removed map[isrRemoval]*removedReplicas
}

// isrRemoval identifies one log line.
type isrRemoval struct {
	broker int32
	reason string
}

type removedReplicas struct {
	first protocol.TopicPartition
	count int
}

// record counts the replicas that are in a partition's current ISR, but not in the ISR of next.
func (l *isrLog) record(s *state, p *partition, next zkmeta.PartitionState) {
	if p.status == statusDeleting { // the deletion of a topic shrinks all its ISRs, which is no fault
		return
	}
	for _, id := range p.state.ISR {
		if slices.Contains(next.ISR, id) {
			continue
		}
		key := isrRemoval{id, whyRemoved(s, p, next, id)}
		if l.removed == nil {
			l.removed = map[isrRemoval]*removedReplicas{}
		}
		if l.removed[key] == nil {
			l.removed[key] = &removedReplicas{first: p.TopicPartition}
		}
		l.removed[key].count++
	}
}

// whyRemoved infers from the controller's state why the broker id is missing from the ISR of next.
func whyRemoved(s *state, p *partition, next zkmeta.PartitionState, id int32) string {
	switch b := s.brokers[id]; {
	case b == nil:
		return "the broker is offline"
	case s.shuttingDown(id):
		return "the broker is shutting down"
	case b.offline[p.TopicPartition]: // the broker runs, but the log directory of this replica has failed
		return "the broker cannot use its log"
	case s.links.Links.IsBroken(next.Leader, id):
		return "its link to the leader is broken"
	case p.move != nil:
		return "a reassignment removes it"
	}
	return "an unclean election chose another replica"
}

func (l *isrLog) flush(logger *slog.Logger) {
	byBroker := func(a, b isrRemoval) int { return int(a.broker) - int(b.broker) }
	for _, key := range slices.SortedFunc(maps.Keys(l.removed), byBroker) {
		if !l.limit.Allow() {
			continue
		}
		attrs := []any{"broker", key.broker, "reason", key.reason, "partitions", l.removed[key].count, "first", l.removed[key].first.String()}
		if n := l.limit.Suppressed(); n > 0 {
			attrs = append(attrs, "suppressed", n)
		}
		logger.Info("replicas have left the ISR", attrs...)
	}
	clear(l.removed)
}
