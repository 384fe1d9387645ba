package compat

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

// TestFullDiskOfATieredTopic fills the disks of all brokers with records that cannot be uploaded. When they can, every
// broker must get room without a restart, and every acknowledged record must exist once. The embedded ZooKeeper is on
// the disk of broker 1.
func TestFullDiskOfATieredTopic(t *testing.T) {
	ext4 := func(t *testing.T, size int) string { return harness.StartDisk(t, size).Dir }
	for name, c := range map[string]struct {
		brokers int
		disk    func(t *testing.T, size int) string
		late    bool // the topic becomes tiered when the disks are full, so __remote_log_metadata is created then
	}{
		"one broker":       {1, ext4, false},
		"three brokers":    {3, smallDisk, false},
		"tiered when full": {1, ext4, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := harness.StartFakeStore(t)
			var dirs []string
			for i := range c.brokers { // the leader's disk fills last, so the followers lack its last records
				dirs = append(dirs, filepath.Join(c.disk(t, 72-8*i), "data"))
			}
			cluster := harness.StartCluster(t, harness.ClusterOptions{
				Brokers: c.brokers, Embedded: true, Session: 18 * time.Second, Dirs: func(id int) []string { return dirs[id-1 : id] },
				Properties: append(store.Properties(), "remote.log.manager.task.interval.ms=500"),
			})
			f := &filling{t: t, random: rand.NewChaCha8([32]byte{1}), broker: cluster.Member(1).Broker}
			f.connect()
			f.createKept(c.brokers)
			tier := func() { f.alterKept("remote.storage.enable=true", "local.retention.bytes=1") }
			if !c.late {
				tier()
				f.produceUntilFull("kept", 3<<20)
				poller.Until(t, "a segment is uploaded", func() bool { return len(store.Server.Keys()) >= 3 })
				store.Server.SetFault(buckettest.Away)
			}
			f.produceUntilFull("kept", 1<<30)
			for _, m := range cluster.Members {
				poller.Until(t, "the disk is full", func() bool { return strings.Contains(m.Output(), "log directory is full") })
			}

			if store.Server.Inject(nil); c.late {
				tier()
			}
			f.waitForRoom()
			for _, m := range cluster.Members {
				poller.Until(t, "the disk has room", func() bool { return strings.Contains(m.Output(), "log directory has room again") })
			}
			f.checkKept()
		})
	}
}

// createKept creates the topic on all brokers. Broker 1 leads it.
func (f *filling) createKept(brokers int) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "kept", -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}[:brokers]}}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(within(f.t, time.Minute), f.client)
	if err != nil || resp.Topics[0].ErrorCode != 0 {
		f.t.Fatalf("create the topic: %+v, error %v", resp, err)
	}
	f.alterKept("segment.bytes=1048576", "retention.ms=-1", fmt.Sprint("min.insync.replicas=", min(brokers, 2)))
	poller.Until(f.t, "the topic takes a record", func() bool { return f.produce("kept") == nil })
}

func (f *filling) alterKept(settings ...string) {
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	poller.Until(f.t, "a broker knows the topic and accepts its settings", func() bool {
		results, err := kadm.NewClient(f.client).AlterTopicConfigs(within(f.t, time.Minute), changes, "kept")
		return err == nil && results[0].Err == nil
	})
}
