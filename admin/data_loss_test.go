package admin

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDataLossWithASilentBroker(t *testing.T) {
	values := ConfigValues{
		"retention.ms":    {Value: new("1000"), Source: kmsg.ConfigSourceDefaultConfig},
		"retention.bytes": {Value: new("1000"), Source: kmsg.ConfigSourceDynamicTopicConfig},
	}
	silent := BrokerValues{Err: errors.New("broker 2 has not responded in time")}
	longer := ConfigChange{Resource: TopicResource("t"), Set: []Property{{"retention.ms", "2000"}, {"retention.bytes", "2000"}}}
	for _, replicas := range []ReplicaSettings{{2: silent, 3: {Values: values}}, {2: silent}} {
		// The topic's own value holds on all brokers. The default may be larger on broker 2.
		got := longer.Review(ConfigState{Values: values, OnReplicas: replicas})
		if len(got.Losses) > 0 || len(got.Doubts) != 1 || !strings.HasPrefix(got.Doubts["retention.ms"], silent.Err.Error()) {
			t.Errorf("with %d replicas: got %+v", len(replicas), got)
		}
	}
	shorter := ConfigChange{Resource: TopicResource("t"), Set: []Property{{"retention.bytes", "500"}}}
	if got := shorter.Review(ConfigState{Values: values, OnReplicas: ReplicaSettings{2: silent}}); len(got.Losses) != 1 || len(got.Doubts) > 0 {
		t.Errorf("a lower own value: got %+v", got)
	}
	reset := ConfigChange{Resource: TopicResource("t"), Remove: []string{"retention.bytes"}}
	if got := reset.Review(ConfigState{Err: silent.Err}); len(got.Doubts) != 1 || !got.Dangerous {
		t.Errorf("without any response: got %+v", got)
	}
}
