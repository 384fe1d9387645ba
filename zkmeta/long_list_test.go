package zkmeta

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// The names of these topics take more than the 4 MiB that Kafka's client reads.
func TestLongListOfTopics(t *testing.T) {
	f := newFixture(t)
	f.ok(f.admin.Cluster.EnsurePaths(f.ctx))
	const n = 17_000
	f.createAll(n, session.Persistent, func(i int) string { return TopicPath(fmt.Sprintf("%0249d", i)) })
	if names, err := f.admin.Topics.List(f.ctx, nil); err != nil || len(names) != n {
		t.Errorf("%d topics, error %v; want %d", len(names), err, n)
	}
}
