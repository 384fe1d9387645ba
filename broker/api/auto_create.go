package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/topics"
)

// maxCreationWait limits how long requests wait for the leaders of a new topic. It counts from the topic's creation.
const maxCreationWait = 500 * time.Millisecond

// autoCreator creates the topics that requests need, and delays the responses until the topics have
// leaders. That takes a few milliseconds. It is faster for clients than Kafka's immediate "not available", after which
// librdkafka waits for a second. A handler calls create for each missing topic, and then await once.
//
// A request that waits delays the later ones of its connection. Requests therefore wait only for a topic
// that this broker has just created. An older topic without leaders, such as one that is being deleted, causes no wait.
// It is safe for concurrent use.
type autoCreator struct {
	topics Topics
	view   *cluster.View

	// recent has the topics that this broker has created within maxCreationWait. The values are the
	// times at which the waits end.
	recent sync.Map
}

// newTopics are the topics that one request waits for.
type newTopics struct {
	names    []string
	deadline time.Time
}

// create creates a topic, and adds it to wanted if it will probably appear soon. It returns the error of
// Topics.AutoCreate, even if it has added the topic.
func (a *autoCreator) create(ctx context.Context, name string, wanted *newTopics) error {
	err := a.topics.AutoCreate(ctx, name)
	deadline := time.Now().Add(maxCreationWait)
	recentDeadline, isRecent := a.recent.Load(name)
	switch {
	case err == nil:
		a.recent.Store(name, deadline)
		time.AfterFunc(maxCreationWait, func() { a.recent.CompareAndDelete(name, deadline) })
	case errors.Is(err, topics.ErrBeingCreated): // another request is creating it, so wait as if this one had
	case errors.Is(err, kerr.TopicAlreadyExists) && isRecent: // wait only as long as the request that has created it
		deadline = recentDeadline.(time.Time)
	default:
		return err
	}
	wanted.names = append(wanted.names, name)
	if deadline.After(wanted.deadline) {
		wanted.deadline = deadline
	}
	return err
}

// await waits until the topics have leaders or their deadline has passed, and returns the newest snapshot. If the topics
// get leaders in time, await also calls afterLeaders, with a context that ends at the deadline. afterLeaders may be nil.
func (a *autoCreator) await(
	ctx context.Context, r *server.Request, wanted newTopics, afterLeaders func(context.Context),
) *cluster.Snapshot {
	if len(wanted.names) > 0 {
		r.Yield(func() {
			ctx, cancel := context.WithDeadline(ctx, wanted.deadline)
			defer cancel()
			haveLeaders := a.awaitLeaders(ctx, r.Draining(), wanted.names)
			if haveLeaders && afterLeaders != nil {
				afterLeaders(ctx)
			}
		})
	}
	return a.view.Snapshot()
}

// awaitLeaders waits until all partitions of the topics have leaders. It returns false if ctx ends or the broker stops
// first. It overwrites the elements of names.
func (a *autoCreator) awaitLeaders(ctx context.Context, stopping <-chan struct{}, names []string) bool {
	for {
		s := a.view.Snapshot()
		names = slices.DeleteFunc(names, func(name string) bool { return hasLeaders(s, name) })
		if len(names) == 0 {
			return true
		}
		select {
		case <-s.Replaced():
		case <-stopping:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func hasLeaders(s *cluster.Snapshot, name string) bool {
	t, ok := s.Topic(name)
	return ok && !slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return p.Leader < 0 })
}
