package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// RelayTargets checks the topics to which relay topics forward their records. The function fills in two fields of each element
// of topics: Missing gets the named topics that do not exist, and Weak gets those that are less durable than the relay topic. A
// topic about which the brokers give no response is in neither list.
func RelayTargets(ctx context.Context, q TopicQuery, topics []diagnose.RelayTopic) {
	var names []string
	for i := range topics {
		names = append(names, topics[i].Name)
		names = append(names, topics[i].NamedTopics()...)
	}
	slices.Sort(names)
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	from := cmp.Or[kmsg.Requestor](q.SettingsFrom, q.Client)
	found, missing, _ := DescribeDurability(ctx, from, slices.Compact(names))
	for i := range topics {
		t := &topics[i]
		for _, name := range t.NamedTopics() {
			if missing[name] {
				t.Missing = append(t.Missing, name)
			} else if lacks := targettopic.Lacks(found[t.Name], found[name]); len(lacks) > 0 {
				t.Weak = append(t.Weak, diagnose.WeakTopic{Name: name, Lacks: lacks})
			}
		}
	}
}
