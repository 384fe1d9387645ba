package records

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// round fetches once from each leader of the assigned partitions, and handles the records. A leader with a temporary error does not
// keep the worker from the others. The result is an error that ends the worker, or else the first error that concerns only some
// partitions.
func (w *Worker) round(ctx context.Context, assigned []sharePartition, reassignedAt time.Time) error {
	var partialErr error
	leadersOutdated := reassignedAt.After(w.leadersFoundAt) || time.Since(w.leadersFoundAt) > leaderLookupInterval
	if len(assigned) == 0 {
		w.partitionsByLeader = nil
	} else if leadersOutdated {
		w.leadersFoundAt = time.Now()
		partialErr = w.findLeaders(ctx, assigned)
	}
	wait := w.waitPerLeader()
	for _, leader := range slices.Sorted(maps.Keys(w.partitionsByLeader)) {
		if ctx.Err() != nil || w.hasHandledMax() {
			break
		}
		err := w.fetchAndHandle(ctx, leader, wait)
		if endsWorker(err) {
			return err
		}
		if partialErr == nil {
			partialErr = err
		}
	}
	return partialErr
}

const (
	// A worker begins with single records. If it handles the records of a fetch within quickFetch, it asks for twice as many
	// next time, up to maxFetchSize. Otherwise it returns to single records.
	quickFetch   = 250 * time.Millisecond
	maxFetchSize = 512
	// roundWait is how long all fetches of a round may wait for records together, if there are several leaders.
	roundWait = 100 * time.Millisecond
)

// waitPerLeader returns how long a leader without records may delay its response. While one leader waits, another may have records.
// Several leaders therefore share one short interval, and hardly wait at all if records have just come.
func (w *Worker) waitPerLeader() time.Duration {
	leaders := len(w.partitionsByLeader)
	switch {
	case leaders <= 1:
		return fetchWait
	case time.Since(w.handledAt) < roundWait:
		return time.Millisecond
	default:
		return roundWait / time.Duration(leaders)
	}
}

// findLeaders fills w.partitionsByLeader and w.names. If a partition has no leader, it returns an error, but still fills in the
// other partitions.
func (w *Worker) findLeaders(ctx context.Context, assigned []sharePartition) (partialErr error) {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	topics, err := kadm.NewClient(w.Reader.Client).ListTopicsWithInternal(ctx, w.member.topics...)
	if err != nil {
		return err
	}
	w.names = map[[16]byte]string{}
	w.partitionsByLeader = map[int32][]sharePartition{}
	for _, t := range topics {
		w.names[t.ID] = t.Topic
	}
	for _, p := range assigned {
		name, known := w.names[p.topicID]
		detail, found := topics[name].Partitions[p.partition]
		switch {
		case !known:
			partialErr = fmt.Errorf("an assigned topic: %w", kerr.UnknownTopicOrPartition)
		case !found || detail.Leader < 0:
			partialErr = fmt.Errorf("partition %d of topic %s: %w", p.partition, name, kerr.LeaderNotAvailable)
		default:
			w.partitionsByLeader[detail.Leader] = append(w.partitionsByLeader[detail.Leader], p)
		}
	}
	return partialErr
}

// fetchAndHandle fetches from one leader, and handles and acknowledges what it gets.
func (w *Worker) fetchAndHandle(ctx context.Context, leader int32, wait time.Duration) error {
	s := w.sessions[leader]
	if s == nil {
		s = &shareSession{broker: w.Reader.Client.Broker(int(leader)), group: w.Group, member: w.member.id}
		w.sessions[leader] = s
	}
	most := w.fetchSize
	if w.Max > 0 {
		most = min(most, w.Max-w.handledTotal)
	}
	// Cancelling a fetch would close the connection, and with it the share session, which the worker needs to give records back.
	// So the fetch uses w.lingerCtx, which outlives ctx by a few seconds.
	asking, cancel := context.WithTimeout(w.lingerCtx, w.Timeout+wait)
	defer cancel()
	got, fetchErr := s.fetch(asking, w.partitionsByLeader[leader], int32(most), wait)
	if len(got) == 0 {
		return w.explainDamage(fetchErr)
	}
	// Records have come, so fetchErr concerns at most some partitions. Handle the records first.
	begun := time.Now()
	err := w.handleAll(ctx, s, &fetched{all: got})
	w.handledAt = time.Now()
	if time.Since(begun) > quickFetch {
		w.fetchSize = 1
	} else {
		w.fetchSize = min(2*w.fetchSize, maxFetchSize)
	}
	if err != nil {
		return err
	}
	return w.explainDamage(fetchErr)
}

// explainDamage turns a partition's CORRUPT_MESSAGE into an error that ends the worker. It returns other errors unchanged.
func (w *Worker) explainDamage(fetchErr error) error {
	failed, isOfPartition := errors.AsType[*shareFetchError](fetchErr)
	needsMore := !w.hasHandledMax() // other partitions may just have provided the last records
	if isOfPartition && errors.Is(failed, kerr.CorruptMessage) && needsMore {
		return damageError(w.names[failed.topicID], failed.partition, unknownOffset)
	}
	return fetchErr
}
