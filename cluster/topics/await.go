package topics

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
)

// await waits until the creation, expansion or deletion of some topics shows in the view. errs has one element for each topic, and
// the topics that already have an error are skipped. done reports whether a snapshot shows the change of topic i.
//
// When timeout has passed since began, await sets errs[i] to kerr.RequestTimedOut for the topics that are not done. A timeout <= 0
// means that the client does not want to wait. Every topic without an error then gets that error, even if it is done.
func (m *Manager) await(ctx context.Context, began time.Time, timeout time.Duration, errs []error,
	done func(s *cluster.Snapshot, i int) bool,
) {
	ctx, cancel := context.WithDeadline(ctx, began.Add(timeout))
	defer cancel()
	// All topics before next have failed or are done. They are not checked again, so each new snapshot costs little.
	next := 0
	// The error of Wait is not needed, because the loop below finds the unfinished topics.
	last, _ := m.view.Wait(ctx, func(s *cluster.Snapshot) bool {
		for next < len(errs) && (errs[next] != nil || done(s, next)) {
			next++
		}
		return next == len(errs)
	})
	for i := range errs {
		if errs[i] != nil {
			continue
		}
		finishedInTime := timeout > 0 && (i < next || done(last, i))
		if !finishedInTime {
			errs[i] = kerr.RequestTimedOut
		}
	}
}

func hasLeaders(s *cluster.Snapshot, name string, first, partitions int32) bool {
	t, ok := s.Topic(name)
	if !ok || len(t.Partitions) < int(partitions) {
		return false
	}
	for i := first; i < partitions; i++ {
		if p, ok := t.Partition(i); !ok || p.Leader == cluster.NoLeader {
			return false
		}
	}
	return true
}
