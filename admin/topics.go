package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// ExistingTopics returns the named topics, and an error for each one that does not exist.
func ExistingTopics(ctx context.Context, client *kadm.Client, names []string) (kadm.TopicDetails, error) {
	found, err := client.ListTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	return found, explain.Each(names, func(name string) error { return explain.For(found[name].Err, "", "topic %s", name) })
}
