package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	beforeTiering = "eba2bc71"
	firstTiering  = "473e5075" // it accepts a tiered topic whatever the other brokers are
)

// TestTieredDuringAnUpgrade upgrades the brokers 2 and 3 from a release without tiered storage. All have its settings.
func TestTieredDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	old, first := harness.Earlier(t, beforeTiering), harness.Earlier(t, firstTiering)
	c := harness.StartCluster(t, harness.ClusterOptions{
		Session: steadySession, First: []int{1}, Properties: slices.Concat(harness.StartFakeStore(t).Properties(), quickTiering),
	})
	u := &tieredUpgrade{t: t, cluster: c, client: client(t, c.Addrs(), forgetsBrokers)}
	createAssigned(t, u.client, "events", [][]int32{{1, 2, 3}, {2, 3, 1}}, "min.insync.replicas=2")
	createAssigned(t, u.client, "old", [][]int32{{2, 3}})
	u.restart(2, old)
	u.restart(3, old)
	u.expectRefusals("brokers 2, 3")
	u.says(2, "need an upgrade first: 2, 3", "topic", "alter", "events", "--tiered", "--yes")

	t.Log("the first release with tiered storage makes the mistake")
	u.restart(1, first)
	u.says(1, "topic events is tiered", "topic", "alter", "events", "--tiered", "--yes")
	u.says(1, "topic old is tiered", "topic", "alter", "old", "--tiered", "--yes")
	u.restart(1, "")
	for _, through := range []int{1, 2} {
		var said string
		upTo(tieredPatience).Until(t, "doctor names the cause", func() bool {
			said = u.run(through, "doctor")
			return strings.Contains(said, "Broker 3 has no tiered storage") && strings.Contains(said, "Upgrade brokers 2, 3")
		})
		if strings.Contains(said, "disk,") || strings.Contains(said, "log directory of") {
			t.Errorf("doctor blames a disk:\n%s", said)
		}
	}

	t.Log("doctor's advice helps, and that release counts as able")
	u.restart(2, first)
	u.restart(3, "")
	for _, topic := range []string{"events", "old"} {
		if err := u.client.ProduceSync(within(t, tieredPatience), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
			t.Errorf("produce to %s: %v", topic, err)
		}
	}
	u.says(1, "created topic new", "topic", "create", "new", "--tiered")
}

type tieredUpgrade struct {
	t       *testing.T
	cluster *harness.Cluster
	client  *kgo.Client
}

func (u *tieredUpgrade) restart(id int, binary string) {
	m := u.cluster.Member(id)
	m.Terminate(tieredPatience)
	m.UseBinary(binary)
	m.Start()
}

// run runs a command against a broker, and returns what it has printed.
func (u *tieredUpgrade) run(id int, args ...string) string {
	said, _ := runCommand(u.t, u.cluster.Member(id), args...)
	return said
}

// says repeats a command until it prints a text. A command may send its request to any broker.
func (u *tieredUpgrade) says(id int, want string, args ...string) {
	u.t.Helper()
	upTo(tieredPatience).Until(u.t, strings.Join(args, " ")+" says "+want, func() bool { return strings.Contains(u.run(id, args...), want) })
}

// expectRefusals sends each request that can make a tiered topic to broker 1, which is the controller.
func (u *tieredUpgrade) expectRefusals(brokers string) {
	const name = "remote.storage.enable"
	send := func(req kmsg.Request) kmsg.Response {
		resp, err := u.client.Broker(1).RetriableRequest(within(u.t, time.Minute), req)
		if err != nil {
			u.t.Fatal(err)
		}
		return resp
	}
	check := func(what string, code int16, message *string) {
		if err := kerr.ErrorForCode(code); !errors.Is(err, kerr.InvalidConfig) || message == nil || !strings.Contains(*message, brokers) {
			u.t.Fatalf("%s: got %v, want a refusal that names %s", what, err, brokers)
		}
	}
	for _, validateOnly := range []bool{true, false} {
		created := send(&kmsg.CreateTopicsRequest{ValidateOnly: validateOnly, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "new", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: text("true")}}},
		}}).(*kmsg.CreateTopicsResponse).Topics[0]
		check("CreateTopics", created.ErrorCode, created.ErrorMessage)
		replaced := send(&kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "events", Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: text("true")}},
		}}}).(*kmsg.AlterConfigsResponse).Resources[0]
		check("AlterConfigs", replaced.ErrorCode, replaced.ErrorMessage)
		changed := send(&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "events",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: text("true")}},
		}}}).(*kmsg.IncrementalAlterConfigsResponse).Resources[0]
		check("IncrementalAlterConfigs", changed.ErrorCode, changed.ErrorMessage)
	}
}
