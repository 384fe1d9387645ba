package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/copytopic"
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
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	found, missing, _ := CopyTopics(ctx, cmp.Or[kmsg.Requestor](q.SettingsFrom, q.Client), slices.Sorted(maps.Keys(asked)))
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
