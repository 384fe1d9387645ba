package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// Kafka's consumer waits for topics that do not exist yet. Tutorials rely on that: they start the consumer before the producer.

// consumeFunc prints the records of topics until ctx ends.
type consumeFunc func(ctx context.Context, topics []string) error

// consumeNamed waits for the topics of --topic, and reads them. Like Kafka's consumer, it lets the brokers create them.
func consumeNamed(c *call, properties map[string]string, consume consumeFunc) error {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = isTrue(cmp.Or(properties["allow.auto.create.topics"], "true"))
	for _, name := range c.values["topic"] {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	ctx := c.cmd.Context()
	pauses := backoff.Policy{First: 100 * time.Millisecond, Max: time.Second}
	for attempt := 1; ; attempt++ {
		err := c.withCluster(func(ctx context.Context, cl connect.Cluster) error {
			resp, err := req.RequestWith(ctx, cl)
			if err != nil {
				return err
			}
			return explain.Each(resp.Topics, func(t topic) error {
				if t.ErrorCode == kerr.PolicyViolation.Code {
					return admin.RefusedCreation(ctx, cl.Client.Client, nameOf(t))
				}
				return explain.Code(t.ErrorCode, nil, "topic %s", nameOf(t))
			})
		})
		if err == nil {
			return consume(ctx, c.values["topic"])
		}
		if !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.LeaderNotAvailable) {
			return err
		}
		if attempt == 1 {
			c.warn("the topic is not there yet, so the consumer waits for it")
		}
		if err := async.Sleep(ctx, pauses.After(attempt)); err != nil {
			return err
		}
	}
}

// searchInterval is the time between two searches for new topics that match --include.
const searchInterval = 5 * time.Second

// consumeMatching reads the topics that match --include. It starts a further reader when new topics match.
func consumeMatching(c *call, properties map[string]string, consume consumeFunc) error {
	pattern, err := wholeMatch(c.get("include"))
	if err != nil {
		return err
	}
	skipsInternal := isTrue(cmp.Or(properties["exclude.internal.topics"], "true"))
	var known []string
	isNew := func(t topic) bool {
		isSkipped := t.IsInternal && skipsInternal
		return t.ErrorCode == 0 && !isSkipped && pattern.MatchString(nameOf(t)) && !slices.Contains(known, nameOf(t))
	}
	readers, ctx := errgroup.WithContext(c.cmd.Context())
	readers.Go(func() error {
		for {
			var found []topic
			err := c.withCluster(func(ctx context.Context, cl connect.Cluster) (err error) {
				found, err = findTopics(ctx, cl, isNew)
				return err
			})
			if err != nil && len(known) == 0 { // later, the readers decide whether the cluster is lost
				return err
			}
			if names := namesOf(found); len(names) > 0 {
				known = append(known, names...)
				readers.Go(func() error { return consume(ctx, names) })
			}
			if err := async.Sleep(ctx, searchInterval); err != nil {
				return nil // the readers have the result
			}
		}
	})
	return readers.Wait()
}
