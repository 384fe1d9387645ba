package declared

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// For a queue, a file implies settings that it does not list: the defaults of queues, and a delivery limit that is high enough for the
// queue's retries. The brokers may refuse these values. To "probe" is to find out which values they accept, by validating changes
// without storing them.

// probedQueue has the settings and the delivery limit that a file implies for a queue, reduced to what the brokers accept.
type probedQueue struct {
	implied  []admin.Property
	warnings []string // about the implied settings
	limit    queues.Limit
}

// probeQueues probes each queue of the file, and stores the results in c.queues. It sends no request for a queue that already
// matches the file. If the plan must look for cycles of dead letters, probeQueues also reads c.visibleQueues.
func (c *Cluster) probeQueues(ctx context.Context, client *kgo.Client, f *File) error {
	names := slices.Sorted(maps.Keys(f.queues))
	if len(names) == 0 {
		return nil
	}
	// Opening chooses the broker to ask. One choice serves all queues, so any name will do.
	groupSettings, err := admin.OpenGroupSettings(ctx, client, names[0])
	if err != nil {
		return err
	}
	accepted := map[admin.Property]bool{} // shared by all queues, so that an accepted value needs no second request
	for chunk := range progress.Chunks(ctx, "checking queues", names, probesPerStep) {
		for _, name := range chunk {
			q, present := f.queues[name], c.queues[name]
			groupSettings.Group = name
			prober := queues.Prober{Group: groupSettings, Present: present.config, Accepted: accepted}
			present.probed = q.probe(ctx, prober, present)
			c.queues[name] = present
		}
	}
	if c.lettersMayCycle(f) {
		c.visibleQueues = queues.Visible(ctx, client) // such a cycle can pass through queues that are not in the file
	}
	return nil
}

// probesPerStep is how many queues are probed between two reports of progress. Each can need some requests.
const probesPerStep = 20

// lettersMayCycle reports whether the file could create a cycle of dead letters. A queue can read the dead letter topic of another
// queue, so dead letters can come back to the queue that gave them up.
func (c *Cluster) lettersMayCycle(f *File) bool {
	for name, q := range f.queues {
		if q.redirectsLetters(c.queues[name]) { // it gets another dead letter topic, or a further topic to read
			return true
		}
	}
	return false
}

// probe probes the implied settings of one queue. It returns nil if the brokers do not say which values they accept. It drops
// their error, so that a user who may not change settings can still compare a file with the cluster.
func (q queue) probe(ctx context.Context, prober queues.Prober, present presentQueue) *probedQueue {
	isUnstated := func(name string) bool { // an implied setting applies only if the file does not state it
		_, isStated := q.stated[name]
		return !isStated
	}
	implied, warnings, err := prober.Defaults(ctx, q.deadLetterTopic(), isUnstated)
	if err != nil {
		return nil
	}
	limit, needsRaise := q.unraisedLimit(present) // the delivery limit in the file, or else the brokers' default
	if needsRaise {
		limit, err = prober.Raise(ctx, limit) // to what the retries need, or to the highest limit that the brokers accept
		if err != nil {
			return nil
		}
	}
	return &probedQueue{implied: implied, warnings: warnings, limit: limit}
}
