package topics_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// tieringAnswers has the brokers' answers to the question for tiered storage: a value, "denied" or "silent". The default
// is "true". Other requests fail.
type tieringAnswers map[int32]string

func (a *tieringAnswers) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	describe, ok := req.(*kmsg.DescribeConfigsRequest)
	if !ok || describe.Resources[0].ResourceType != kmsg.ConfigResourceTypeBroker {
		return nil, peer.ErrUnknownBroker
	}
	resource := kmsg.DescribeConfigsResponseResource{ResourceName: describe.Resources[0].ResourceName}
	switch answer := (*a)[to.Broker]; answer {
	case "silent":
		<-ctx.Done()
		return nil, ctx.Err()
	case "denied":
		resource.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	default:
		resource.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: remoteconfig.BrokerEnable, Value: new(cmp.Or(answer, "true"))}}
	}
	return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{resource}}, nil
}

func TestTieredTopicNeedsEveryBroker(t *testing.T) {
	withTestCluster(t, map[string]string{"gracchus.remote.url": "file:///remote"}, func(t *testing.T, l *testCluster) {
		tiered := []topics.ConfigOp{{Name: remoteconfig.TopicEnable, Value: new("true")}}
		create := func(name string, configs []topics.ConfigOp, validateOnly bool, replicas ...int32) error {
			req := topics.CreateRequest{Name: name, Partitions: -1, ReplicationFactor: -1, Assignment: map[int32][]int32{0: replicas}, Configs: configs}
			return l.topics.Create(l.ctx, []topics.CreateRequest{req}, time.Minute, validateOnly)[0].Err
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		refused := func(err error, want string) {
			t.Helper()
			if !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an invalid configuration with %q", err, want)
			}
		}
		allRefused := func(want string) {
			t.Helper()
			for _, validateOnly := range []bool{true, false} {
				refused(create("new", tiered, validateOnly, 1), want)
				refused(l.topics.AlterConfigs(l.ctx, "local", tiered, nil, validateOnly), want)
				refused(l.topics.IncrementalAlterConfigs(l.ctx, "local", tiered, nil, validateOnly), want)
			}
		}
		l.brokerUp(2, "")
		l.brokerUp(3, "")
		must(create("local", nil, false, 1))

		l.tiering = tieringAnswers{2: "false", 3: "false"}
		allRefused("It is off on brokers 2, 3: set gracchus.remote.url")
		l.tiering = tieringAnswers{2: "denied", 3: "silent"}
		allRefused("may not ask broker 2: allow it DescribeConfigs on the cluster. There is no answer from broker 3")
		l.tiering = nil
		must(create("new", tiered, true, 1))
		refused(create("new", tiered, false, 1, 4), "the stopped broker 4")
		must(create("other", nil, false, 1, 4))
		allRefused("the stopped broker 4")

		l.brokerUp(4, "")
		must(l.topics.AlterConfigs(l.ctx, "local", tiered, nil, false))
		// With a tiered topic, a stopped broker matters only for its own replicas.
		must(create("third", nil, false, 1, 5))
		must(create("new", tiered, false, 1))
		refused(l.topics.AlterConfigs(l.ctx, "third", tiered, nil, false), "the stopped broker 5")
		// A topic that is tiered can always get other settings.
		l.tiering = tieringAnswers{2: "false"}
		must(l.topics.IncrementalAlterConfigs(l.ctx, "local", []topics.ConfigOp{{Name: "local.retention.ms", Value: new("1")}}, nil, false))
	})
}
