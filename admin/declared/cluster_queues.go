package declared

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// presentQueue is a queue as the cluster has it now.
type presentQueue struct {
	kind       string // the type of the group; "" if it does not exist
	hasWorkers bool
	topics     []string
	config     admin.ConfigValues // a group can have settings before it exists
	// probed says which of the queue's implied settings the brokers accept. It is nil if the brokers were not asked, or have refused to
	// answer.
	probed *probedQueue
}

func readQueues(ctx context.Context, client *kgo.Client, names []string) (map[string]presentQueue, error) {
	if len(names) == 0 {
		return nil, nil
	}
	configs, err := readGroupSettings(ctx, client, names)
	if err != nil {
		return nil, err
	}
	queues := map[string]presentQueue{}
	for chunk := range progress.Chunks(ctx, "reading queues", names, queuesPerStep) {
		if err := addQueues(ctx, client, chunk, configs, queues); err != nil {
			return nil, err
		}
	}
	return queues, nil
}

// queuesPerStep is how many queues are read between two reports of progress. Each needs a request for its offsets.
const queuesPerStep = 200

func addQueues(
	ctx context.Context, client *kgo.Client, names []string, configs map[string]admin.ConfigValues, queues map[string]presentQueue,
) error {
	for name, g := range sorted(admin.DescribeGroups(ctx, client, names...)) {
		q, err := readQueue(ctx, client, g, configs[name])
		if err != nil {
			return explain.For(err, g.ErrMessage, "queue %s", name)
		}
		queues[name] = q
	}
	return nil
}

// readQueue returns the state of a described group. If the group is a queue, it asks for its topics.
func readQueue(ctx context.Context, client *kgo.Client, g admin.Group, config admin.ConfigValues) (presentQueue, error) {
	q := presentQueue{config: config}
	if g.Type == admin.StreamsGroup {
		// Only the type matters here. So ignore g.Err, which is set if the user may not see the group's topics.
		q.kind = g.Type
	} else if !g.Missing() {
		if g.Err != nil {
			return q, g.Err
		}
		q.kind = g.Type
		q.hasWorkers = len(g.Members) > 0
	}
	if !g.IsQueue() {
		return q, nil
	}
	offsets, err := admin.GroupOffsets(ctx, kadm.NewClient(client), g)
	q.topics = slices.Sorted(maps.Keys(offsets))
	return q, err
}
