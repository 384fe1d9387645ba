package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/facts"
	"github.com/gracchus-mq/gracchus/config/copytopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// forTargets returns the creator and the settings of new topics that get the copies of an existing relay topic.
// planned has settings that the relay topic is about to get.
func (c topicCreator) forTargets(ctx context.Context, relay string, planned map[string]string) (topicCreator, map[string]string, error) {
	described, err := topicResource(relay).describe(ctx, c.cl)
	if err != nil {
		return c, nil, err
	}
	own := map[string]string{}
	for _, v := range described {
		if v.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[v.Name] = v.text()
		}
	}
	maps.Copy(own, planned)
	if c.size.replicas < 0 {
		metadata, err := metadataOf(ctx, c.cl, []string{relay})
		if err != nil {
			return c, nil, err
		}
		for _, t := range metadata.Topics {
			for _, p := range t.Partitions {
				if n := int16(len(p.Replicas)); c.size.replicas < 0 || n < c.size.replicas { // a partition that moves has more
					c.size.replicas = n
				}
			}
		}
	}
	return c, copytopic.Inherit(own, int(c.size.replicas)), nil
}

// warnOfWeakTargets warns about those of the topics that do not take or keep all that a relay topic accepts.
func warnOfWeakTargets(ctx context.Context, cl cluster, out io.Writer, relay string, targets []string) {
	topics := []diagnose.RelayTopic{{Name: relay}}
	for _, name := range targets {
		topics[0].Routes = append(topics[0].Routes, diagnose.RelayRoute{Target: name})
	}
	facts.RelayTargets(ctx, facts.RelayQuery{Client: cl.Client.Client}, topics)
	for _, p := range diagnose.WeakTopics(&topics[0]) {
		warn(out, p.What+" "+p.Do)
	}
}

// warnOfRelays says what the deletion of topics means for relay topics. It leaves out what the user may not see,
// so it returns an error only if the cluster does not respond.
func warnOfRelays(ctx context.Context, cl cluster, out io.Writer, deleted []string) error {
	q, err := relayQuery(ctx, cl, nil)
	if err != nil {
		return err
	}
	relays, _ := facts.RelaySettings(ctx, q)
	warnOfWaitingRelays(ctx, cl, out, deleted)
	doomed := map[string]bool{}
	for _, relay := range relays {
		doomed[relay.Name] = slices.Contains(deleted, relay.Name)
		if doomed[relay.Name] {
			continue
		}
		for _, name := range relay.NamedTopics() {
			if slices.Contains(deleted, name) {
				role, effect, other := relay.RoleOf(name)
				fmt.Fprintln(out, printable(fmt.Sprintf("warning: %s is the %s of relay topic %s. Without it, %s. %s.", name, role, relay.Name, effect, strings.ToUpper(other[:1])+other[1:])))
			}
		}
	}
	only := *q.Metadata
	only.Topics = slices.DeleteFunc(slices.Clone(only.Topics), func(t kmsg.MetadataResponseTopic) bool { return !doomed[message(t.Topic)] })
	q.Metadata = &only
	relays, _ = facts.Relays(ctx, q)
	for _, relay := range relays {
		if total, _ := relay.Total(); total.Pending() > 0 {
			fmt.Fprintf(out, "warning: relay topic %s has %s, which will never be passed on.\n", printable(relay.Name), text.Count(total.Pending(), "pending record"))
		}
	}
	return nil
}
