package topics

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Two topic names can collide in two ways:
//   - They differ only in '.' and '_'. Their metrics would have the same names, so Kafka forbids that.
//   - They differ only in case, and the file system ignores case. Their partitions would have the same directories.

func metricName(name string) string { return strings.ReplaceAll(name, ".", "_") }

// collisionKey returns the same key for all names that may collide.
func collisionKey(name string) string { return strings.ToLower(metricName(name)) }

// collisionIndex finds the topics whose names collide with a new one. It is safe for concurrent use.
type collisionIndex struct {
	reading *budget.Slots // a semaphore with one slot, which guards list
	list    *zkmeta.TopicList

	ignoreCase bool

	mu    sync.Mutex
	byKey map[string][]string // only names that can collide
}

func newCollisionIndex(list *zkmeta.TopicList, ignoreCase bool) *collisionIndex {
	return &collisionIndex{reading: budget.NewSlots(1), list: list, ignoreCase: ignoreCase}
}

func (x *collisionIndex) canCollide(name string) bool {
	return x.ignoreCase || strings.ContainsAny(name, "._")
}

func (x *collisionIndex) refresh(ctx context.Context) error {
	if err := x.reading.Acquire(ctx); err != nil {
		return err
	}
	defer x.reading.Release()
	changes, err := x.list.Next(ctx, nil)
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if changes.Complete { // changes.Created lists all topics, so start from scratch
		x.byKey = map[string][]string{}
	}
	for _, name := range changes.Deleted {
		key := collisionKey(name)
		x.byKey[key] = slices.DeleteFunc(x.byKey[key], func(other string) bool { return other == name })
		if len(x.byKey[key]) == 0 {
			delete(x.byKey, key)
		}
	}
	for _, name := range changes.Created {
		if x.canCollide(name) {
			key := collisionKey(name)
			x.byKey[key] = append(x.byKey[key], name)
		}
	}
	return nil
}

// check returns an error if a topic had this name or a colliding one at the last refresh.
func (x *collisionIndex) check(name string) error {
	similar := x.find(name)
	if slices.Contains(similar, name) {
		return alreadyExists(name)
	}
	var sameMetrics []string
	for _, other := range similar {
		if x.ignoreCase && strings.EqualFold(other, name) {
			return apierror.New(kerr.InvalidTopicException, "Topic '%s' collides with the existing topic '%s'. The file system of "+
				"the broker ignores case, so both would have the same directories. Choose a name that differs in more than case.", name, other)
		}
		if metricName(other) == metricName(name) {
			sameMetrics = append(sameMetrics, other)
		}
	}
	if len(sameMetrics) > 0 {
		return apierror.New(kerr.InvalidTopicException, "Topic '%s' collides with existing topics: %s", name, strings.Join(sameMetrics, ", "))
	}
	return nil
}

// find returns the topics that had the key of name at the last refresh, sorted.
func (x *collisionIndex) find(name string) []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Sorted(slices.Values(x.byKey[collisionKey(name)]))
}

// maxBatch is the most topics that are created at the same time, after one refresh of the index.
const maxBatch = 256

// nextBatch returns n so that the topics in requests[:n] can be created at the same time. The index cannot show collisions
// within such a batch. The batch therefore ends before a name that may collide with an earlier one in it. The earlier topic is
// then created first, and the later one is checked in the next batch.
func nextBatch(requests []CreateRequest) int {
	keys := map[string]bool{}
	for i, r := range requests {
		key := collisionKey(r.Name)
		if i == maxBatch || keys[key] {
			return i
		}
		keys[key] = true
	}
	return len(requests)
}
