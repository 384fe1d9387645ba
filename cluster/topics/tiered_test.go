package topics_test

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

func TestRemoteSegmentsStayReachable(t *testing.T) {
	withTestCluster(t, map[string]string{"gracchus.remote.url": "file:///remote"}, func(t *testing.T, l *testCluster) {
		const metadata, enable = remoteconfig.MetadataTopicName, remoteconfig.TopicEnable
		set := func(name, value string) []topics.ConfigOp { return []topics.ConfigOp{{Name: name, Value: &value}} }
		create := func(name string, configs []topics.ConfigOp) error {
			return l.topics.Create(l.ctx, []topics.CreateRequest{{Name: name, Partitions: 1, ReplicationFactor: 1, Configs: configs}}, time.Minute, false)[0].Err
		}
		alter := func(name string, ops []topics.ConfigOp) error {
			return l.topics.IncrementalAlterConfigs(l.ctx, name, ops, nil, false)
		}
		remove := func(name string) error { return l.topics.Delete(l.ctx, []string{name}, time.Minute)[0] }
		expect := func(got, want error) {
			t.Helper()
			if !errors.Is(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		for _, name := range []string{metadata, protocol.ConsumerOffsetsTopic, protocol.TransactionStateTopic, protocol.ShareGroupStateTopic} {
			expect(create(name, set(enable, "true")), kerr.InvalidConfig)
		}

		expect(create("archive", nil), nil)
		expect(alter("archive", set(enable, "true")), nil)
		expect(alter("archive", set("local.retention.ms", "1")), nil)
		expect(alter("archive", set(enable, "false")), kerr.InvalidConfig)
		expect(alter("archive", []topics.ConfigOp{{Name: enable, Op: kmsg.IncrementalAlterConfigOpDelete}}), kerr.InvalidConfig)
		expect(l.topics.AlterConfigs(l.ctx, "archive", set("retention.ms", "5"), nil, false), kerr.InvalidConfig)
		expect(alter("archive", set("cleanup.policy", "compact")), kerr.InvalidConfig)

		expect(l.topics.AutoCreate(l.ctx, metadata), kerr.UnknownTopicOrPartition)
		expect(create(metadata, set(enable, "false")), nil)
		expect(alter(metadata, set(enable, "true")), kerr.InvalidConfig)
		expect(alter(metadata, set("cleanup.policy", "compact,delete")), kerr.InvalidConfig)
		expect(l.topics.CreatePartitions(l.ctx, []topics.CreatePartitionsRequest{{Name: metadata, Count: 2}}, time.Minute, false)[0], kerr.InvalidPartitions)
		expect(remove(metadata), topics.ErrListsSegments)
		expect(remove("archive"), nil)
		expect(remove(metadata), nil)
	})
}
