// Package newtopic plans and creates the topics that relay topics and queues need. It is a Kafka client. A queue needs a dead letter
// topic.
package newtopic

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Size is the size of a new topic. −1 is the brokers' default.
type Size struct {
	Partitions int32
	Replicas   int16
}

// DefaultSize leaves the size to the brokers.
var DefaultSize = Size{Partitions: -1, Replicas: -1}

// Kind says what a topic is for. Its value is the word for such a topic in messages.
type Kind string

// The kinds of new topics.
const (
	Ordinary    Kind = "topic"
	Relay       Kind = "relay topic"
	DeadLetters Kind = "dead letter topic"
)

// Topic is a topic to create.
type Topic struct {
	Name      string
	Kind      Kind
	Size      Size
	Settings  map[string]string
	LeadersOf string // another topic, whose partition leaders also become the leaders of this one; "" lets the brokers choose
}

// AsSafeAs returns an ordinary topic that is as durable as source, for the dead letters or forwarded records of source. It gets
// as many replicas as source, unless size sets a number. It also inherits some of the settings that source overrides; see
// [targettopic.Inherit].
func AsSafeAs(name string, source targettopic.Topic, size Size) Topic {
	if size.Replicas < 1 && source.Replicas > 0 {
		size.Replicas = int16(source.Replicas)
	}
	return Topic{Name: name, Kind: Ordinary, Size: size, Settings: targettopic.Inherit(source.Overrides, int(size.Replicas))}
}

// entry returns the topic as a part of a request. It ignores LeadersOf, which Create applies.
func (t Topic) entry() kmsg.CreateTopicsRequestTopic {
	entry := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Size.Partitions, ReplicationFactor: t.Size.Replicas}
	for name, value := range t.Settings {
		entry.Configs = append(entry.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return entry
}

// newRequest returns a request that may take as long as ctx lasts.
func newRequest(ctx context.Context) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	if deadline, limited := ctx.Deadline(); limited {
		timeout := max(time.Until(deadline), time.Second)
		req.TimeoutMillis = int32(min(timeout, time.Hour).Milliseconds()) // the limit of an hour keeps it within an int32
	}
	return req
}

// SizeText returns the end of a sentence about a new topic, such as " with 3 partitions and 2 replicas". It returns "" if the
// response lacks the size, as it does before Kafka 2.4.
func SizeText(r kadm.CreateTopicResponse) string {
	if r.NumPartitions <= 0 {
		return ""
	}
	return fmt.Sprintf(" with %s and %s", text.Count(int(r.NumPartitions), "partition"), text.Count(int(r.ReplicationFactor), "replica"))
}
