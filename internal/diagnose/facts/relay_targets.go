package facts

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/copytopic"
	"github.com/gracchus-mq/gracchus/internal/diagnose"
)

// RelayTargets notes the named topics of relay topics that do not exist, and those that are weaker than their
// relay topic. It notes nothing about a topic on which it gets no response.
func RelayTargets(ctx context.Context, q RelayQuery, topics []diagnose.RelayTopic) {
	asked := map[string]bool{}
	for i := range topics {
		for _, name := range append(topics[i].NamedTopics(), topics[i].Name) {
			asked[name] = true
		}
	}
	names := slices.Sorted(maps.Keys(asked))
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if len(req.Topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	from := cmp.Or[kmsg.Requestor](q.SettingsFrom, q.Client)
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return
	}
	described, _ := describeTopics(ctx, from, names, copytopic.Names()...)
	missing, found := map[string]bool{}, map[string]copytopic.Topic{}
	for _, t := range resp.Topics {
		name, topic := text(t.Topic), copytopic.Topic{Settings: map[string]string{}}
		for _, p := range t.Partitions { // a partition that moves has more
			topic.Replicas = min(cmp.Or(topic.Replicas, len(p.Replicas)), len(p.Replicas))
		}
		for _, c := range described[name].Configs {
			topic.Settings[c.Name] = text(c.Value)
		}
		missing[name], found[name] = t.ErrorCode == kerr.UnknownTopicOrPartition.Code, topic
	}
	for i := range topics {
		t := &topics[i]
		for _, name := range t.NamedTopics() {
			if missing[name] {
				t.Missing = append(t.Missing, name)
			} else if lacks := copytopic.Lacks(found[t.Name], found[name]); len(lacks) > 0 {
				t.Weak = append(t.Weak, diagnose.WeakTopic{Name: name, Lacks: lacks})
			}
		}
	}
}
