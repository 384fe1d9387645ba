package api

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/release"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

type fakeReports struct{}

func (fakeReports) Status(context.Context, string) []relaystatus.Partition { return nil }

func (fakeReports) Report(q report.Query, _ func(acl.ResourceType, string) bool) any {
	return []report.Kind{q.Kind}
}

func (f *fakeController) Deletions(context.Context) ([]replicastatus.Deletion, error) {
	return []replicastatus.Deletion{{Topic: "old", Brokers: []int32{2, 3}}}, f.err
}

func (f *fakeController) ReleaseFromDeletions(_ context.Context, broker int32) ([]replicastatus.Deletion, error) {
	return []replicastatus.Deletion{{Topic: "old", Brokers: lists.Without([]int32{2, 3}, []int32{broker})}}, f.err
}

// TestReports pins which request gets which report, because brokers of different releases ask each other.
func TestReports(t *testing.T) {
	w := &aclWorld{}
	w.current.Store(acl.NewSnapshot(everything))
	w.world = newWorldWith(t, server.Config{ACLs: w.current.Load}, func(d *Deps) {
		d.Relay, d.Reporter = fakeReports{}, fakeReports{}
		d.RestoreProblems = func() []diagnose.Problem { return nil }
		d.RestoredTopics = func(_ context.Context, topics []string) map[string]diagnose.RestoredTopic {
			return map[string]diagnose.RestoredTopic{topics[0]: {LostQueues: []string{"seen", "hidden"}}}
		}
	})
	w.lead("r", 1, 0)
	w.lead("t", 1, 0)
	w.topics.own["r"] = map[string]string{relayconfig.Enable: "true"}

	const (
		broker, topic              = kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeTopic
		version, restore, relay    = "gracchus.version", "gracchus.restore.problems", "gracchus.relay.status"
		problems, ofTopic, ofQueue = "gracchus.report.problems.0.", "gracchus.report.topic.1.t", "gracchus.report.queue.0.g"
		onCluster, asBroker        = "Cluster:kafka-cluster DescribeConfigs", "Cluster:kafka-cluster ClusterAction"
		deletions, without         = "gracchus.deletions", "gracchus.deletions.without."
		onTopics                   = "Topic:* DescribeConfigs"
		tiering                    = "remote.log.storage.system.enable"
	)
	const sender = `{"principal":"User:ANONYMOUS","host":"inproc-client"}`
	ours := version + "=" + release.Version()
	for _, c := range []struct {
		rights           string
		version          int16
		kind             kmsg.ConfigResourceType
		resources, names string // with commas
		want             string // the resources, with bars
	}{
		{onCluster, 4, broker, "1,1,", restore + "," + version, ours + " " + restore + "=null|" + ours + " " + restore + "=null|"},
		{onCluster, 4, broker, "2", version, "INVALID_REQUEST"},
		{onCluster, 4, broker, "1", relay, ""},
		{onTopics, 4, broker, "1", version, "CLUSTER_AUTHORIZATION_FAILED"},

		{onTopics, 1, broker, "", "gracchus.access.client", "gracchus.access.client=" + sender},
		{onTopics, 4, broker, "", "gracchus.access.client,log.dirs", "CLUSTER_AUTHORIZATION_FAILED"},
		{"Cluster:kafka-cluster Alter", 4, broker, "", "gracchus.access.policy", `gracchus.access.policy={"sender":` + sender + "}"},
		{"Cluster:kafka-cluster Describe", 4, broker, "", "gracchus.access.policy", "CLUSTER_AUTHORIZATION_FAILED"},
		{"Cluster:kafka-cluster Describe", 4, broker, "1", "gracchus.access.broker", "CLUSTER_AUTHORIZATION_FAILED"},

		{asBroker, 4, broker, "1", tiering, tiering + "=false"},
		{asBroker, 4, broker, "1", tiering + ",log.dirs", "CLUSTER_AUTHORIZATION_FAILED"},
		{asBroker, 4, topic, "t", tiering, "TOPIC_AUTHORIZATION_FAILED"},
		{onTopics, 4, broker, "1", tiering, "CLUSTER_AUTHORIZATION_FAILED"},

		{"Cluster:kafka-cluster Describe", 4, broker, "1", deletions, deletions + `={"topics":[{"topic":"old","brokers":[2,3]}]}`},
		{"Cluster:kafka-cluster Describe", 4, broker, "1", without + "3", without + `3={"denied":true}`},
		{onTopics, 4, broker, "1", deletions, deletions + `={"denied":true}`},
		{"Cluster:kafka-cluster Alter", 4, broker, "1", without + "3", without + `3={"topics":[{"topic":"old","brokers":[2]}]}`},
		{"Cluster:kafka-cluster Alter", 4, broker, "1", without + "-3", without + `-3={"error":"\"-3\" is no id of a broker"}`},
		{"Cluster:kafka-cluster Alter", 4, broker, "2", without + "3", "INVALID_REQUEST"},
		{onCluster, 4, broker, "1", without + "3," + version, ours},

		{onTopics, 4, broker, "1", problems, problems + `=["problems"]`},
		{onTopics, 4, broker, "2", problems, "INVALID_REQUEST"},
		{onTopics, 3, broker, "1", problems, "CLUSTER_AUTHORIZATION_FAILED"},
		{onTopics, 4, broker, "1", "gracchus.report.later.0.", "CLUSTER_AUTHORIZATION_FAILED"},
		{onCluster, 4, broker, "1,1", problems, "|"},
		{onCluster, 4, broker, "1", problems + "," + version, ours},
		{onCluster, 4, broker, "1", ofTopic, "TOPIC_AUTHORIZATION_FAILED"},
		{"Topic:t Describe", 4, broker, "1", ofTopic, ofTopic + `=["topic"]`},
		{"Group:g Describe", 4, broker, "1", ofQueue, "GROUP_AUTHORIZATION_FAILED"},
		{"Group:g DescribeConfigs", 4, broker, "1", ofQueue, ofQueue + `=["queue"]`},

		{onTopics, 0, topic, "r,t,r,none", relay, relay + "=null|||UNKNOWN_TOPIC_OR_PARTITION"},
		{asBroker, 4, topic, "r,t,r,none", relay, relay + "=null||TOPIC_AUTHORIZATION_FAILED|"},
		{asBroker, 4, topic, "r", relay + ",retention.ms", "TOPIC_AUTHORIZATION_FAILED"},
		{onCluster, 4, topic, "r", relay, "TOPIC_AUTHORIZATION_FAILED"},
		{onTopics + ";Group:seen Describe", 4, topic, "r,r", restore + "," + relay, relay + "=null " + restore + `={"lostQueues":["seen"]}|`},
	} {
		w.allow(strings.Split(c.rights, ";")...)
		req := kmsg.NewPtrDescribeConfigsRequest()
		for name := range strings.SplitSeq(c.resources, ",") {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: c.kind, ResourceName: name, ConfigNames: strings.Split(c.names, ",")})
		}
		var resources []string
		for _, r := range call[*kmsg.DescribeConfigsResponse](w.world, c.version, req).Resources {
			var parts []string
			if r.ErrorCode != 0 {
				parts = append(parts, kerr.TypedErrorForCode(r.ErrorCode).Message)
			}
			for _, e := range r.Configs {
				parts = append(parts, fmt.Sprint(e.Name, "=", *e.Value))
				if !e.ReadOnly {
					t.Errorf("%s is not read-only", e.Name)
				}
			}
			resources = append(resources, strings.Join(parts, " "))
		}
		if got := strings.Join(resources, "|"); got != c.want {
			t.Errorf("%s of %v %q in version %d, with %s:\n got %s\nwant %s", c.names, c.kind, c.resources, c.version, c.rights, got, c.want)
		}
	}
}
