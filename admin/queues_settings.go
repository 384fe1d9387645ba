package admin

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// readSettings reads the group settings of each queue. It asks the queue's coordinator, because another broker might run Kafka 3.9,
// and not know group settings.
func (r *queueReader) readSettings(ctx context.Context) {
	coordinated := map[int32][]string{}
	for name, q := range r.queues {
		coordinated[q.Coordinator] = append(coordinated[q.Coordinator], name)
	}
	var asking sync.WaitGroup
	for coordinator, names := range coordinated {
		asking.Go(func() { r.readSettingsAt(ctx, coordinator, names) })
	}
	asking.Wait()
}

func (r *queueReader) readSettingsAt(ctx context.Context, coordinator int32, names []string) {
	send := r.client.Broker(int(coordinator)).Request
	described, err := report.Describe(ctx, send, kmsg.ConfigResourceTypeGroupConfig, names, nil)
	for _, name := range names {
		q := r.queues[name]
		resource, found := described[name]
		switch {
		case !found:
			r.addUnknown(q, "the settings", whyUndescribed(err))
		case resource.ErrorCode != 0:
			r.addUnknown(q, "the settings", kerr.ErrorForCode(resource.ErrorCode))
		default:
			q.Settings = valuesOf(resource)
			maps.DeleteFunc(q.Settings, func(name, _ string) bool { return !groupconfig.AppliesTo(ShareGroup, name) })
			q.DeadLetterTopic = strings.TrimSpace(q.Settings[groupconfig.DeadLetterTopic])
		}
	}
}

// readDeadLetterTopics finds the dead letter topics whose settings refuse dead letters. It ignores errors, such as a missing right
// to read these settings. The user still learns of the problem, because the leaders report that they cannot write the letters.
func (r *queueReader) readDeadLetterTopics(ctx context.Context) {
	// Not every broker knows the topic setting groupconfig.TopicEnable, but each coordinator of a share group does. Pick any one.
	var coordinator int32
	for _, q := range r.queues {
		coordinator = q.Coordinator
	}
	topics := slices.Compact(slices.Sorted(maps.Values(r.deadLetterTopics())))
	described, _ := describeTopics(ctx, r.client.Broker(int(coordinator)), topics, groupconfig.TopicEnable)
	for _, q := range r.queues {
		enabled := valuesOf(described[q.DeadLetterTopic])[groupconfig.TopicEnable]
		q.DeadLetterTopicDisabled = strings.EqualFold(strings.TrimSpace(enabled), "false")
	}
}
