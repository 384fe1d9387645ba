package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// TopicQuery says which topics to examine, and which brokers to ask about them. It is the input of the functions that read the
// settings or the status of many topics.
type TopicQuery struct {
	Client *kgo.Client
	// Metadata has the topics to look at, and the brokers to ask. A topic with an error and without partitions is ignored.
	Metadata *kmsg.MetadataResponse
	// SettingsFrom is the broker that is asked for the settings. If it is nil, the query prefers a broker that supports relay topics,
	// an extension of Gracchus. Other brokers hide the settings of that extension.
	SettingsFrom kmsg.Requestor
	// Patience is how long each broker may take. The default is 5 seconds.
	Patience time.Duration
}

const defaultTopicPatience = 5 * time.Second

func (q TopicQuery) patience() time.Duration { return cmp.Or(q.Patience, defaultTopicPatience) }

// NewTopicQuery reads the metadata of the named topics, or of all if no name is given. The query's Patience is at most half of
// the time that ctx has left, so that one broker that does not respond cannot use it all up.
func NewTopicQuery(ctx context.Context, client *kgo.Client, names ...string) (TopicQuery, error) {
	metadata, err := Metadata(ctx, client, names...)
	q := TopicQuery{Client: client, Metadata: metadata, Patience: defaultTopicPatience}
	if deadline, ok := ctx.Deadline(); ok {
		q.Patience = min(q.Patience, time.Until(deadline)/2)
	}
	return q, err
}

// ordinaryTopics returns the topics that exist, without the internal topics of Kafka and of Gracchus.
func (q TopicQuery) ordinaryTopics() []string {
	var names []string
	for _, t := range q.Metadata.Topics {
		if t.Topic == nil || t.IsInternal || protocol.IsOwnTopic(*t.Topic) {
			continue
		}
		if t.ErrorCode == 0 || len(t.Partitions) > 0 { // a topic with partitions exists, whatever its error is
			names = append(names, *t.Topic)
		}
	}
	return names
}

func (q TopicQuery) settingsBroker(ctx context.Context) (kmsg.Requestor, error) {
	if q.SettingsFrom != nil {
		return q.SettingsFrom, nil
	}
	return chooseBroker(ctx, q)
}

// Settings returns the settings of the ordinary topics, by topic, including the defaults. To save memory, it stores only the
// values for which keep returns true. Topics with equal values share one ConfigValues, so the caller must not change the result.
func (q TopicQuery) Settings(ctx context.Context, keep func(topic string, v ConfigValue) bool) (map[string]ConfigValues, error) {
	from, err := q.settingsBroker(ctx)
	if err != nil {
		return nil, err
	}
	return describeWithDefaults(ctx, from, kmsg.ConfigResourceTypeTopic, q.ordinaryTopics(), keep)
}
