package newtopic

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Report takes a line for the user about a step that is done, such as "created topic jobs".
type Report func(line string)

// Create creates a topic. Someone else may have created the topic since the caller last looked. So if the name is taken, created is
// false and there is no error. The exception is a relay topic, for which a taken name is an error.
func Create(ctx context.Context, client *kgo.Client, t Topic, report Report) (created bool, err error) {
	entry := t.entry()
	if t.LeadersOf != "" { // the partitions must get the same leaders as those of that other topic
		Await(ctx, client, []string{t.LeadersOf}) // the other topic may just have been created
		placed, err := Colocated(ctx, client, t.Name, t.LeadersOf, t.Size)
		if err != nil {
			return false, err
		}
		placed.Configs = entry.Configs
		entry = placed
	}
	req := newRequest(ctx)
	req.Topics = append(req.Topics, entry)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return false, err
	}
	if len(resp.Topics) != 1 {
		return false, fmt.Errorf("topic %s: the broker has not responded for it", t.Name)
	}
	result := resp.Topics[0]
	if err := t.creationError(result); err != nil {
		return false, err
	}
	created = result.ErrorCode == 0 // otherwise the code is TopicAlreadyExists
	if created {
		size := kadm.CreateTopicResponse{NumPartitions: result.NumPartitions, ReplicationFactor: result.ReplicationFactor}
		report(fmt.Sprintf("created %s %s%s", t.Kind, t.Name, SizeText(size)))
	}
	return created, nil
}

// CreateAll creates topics in their order, and waits until the brokers know them.
func CreateAll(ctx context.Context, client *kgo.Client, topics []Planned, report Report) error {
	var names []string
	for _, t := range topics {
		if _, err := Create(ctx, client, t.Topic, report); err != nil {
			return err
		}
		names = append(names, t.Name)
	}
	Await(ctx, client, names)
	return nil
}

// Await waits a few seconds at most until each broker knows the leaders of new topics. It reports no error, because the topics
// exist whether or not the wait succeeds.
func Await(ctx context.Context, client *kgo.Client, names []string) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, admin.CreationWait)
	defer cancel()
	all, err := admin.Metadata(ctx, client, names...)
	if err != nil {
		return
	}
	unknown := func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode != 0 || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
	}
	for _, b := range all.Brokers {
		for {
			own, err := admin.Metadata(ctx, client.Broker(int(b.NodeID)), names...)
			if err != nil {
				break // do not wait for a broker that does not respond
			}
			if !slices.ContainsFunc(own.Topics, unknown) {
				break // this broker knows all leaders
			}
			if err := async.Sleep(ctx, 20*time.Millisecond); err != nil {
				break
			}
		}
	}
	// The client has cached the first response above, which may lack the topics. Requests to single brokers do not update that
	// cache, so ask once more through the client.
	_, _ = admin.Metadata(ctx, client, names...)
}
