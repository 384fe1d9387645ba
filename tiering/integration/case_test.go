package integration

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
	"github.com/gracchus-mq/gracchus/storage/remote/bucket/buckettest"
)

const (
	metadataTopic = remoteconfig.MetadataTopicName
	someRounds    = 5 * time.Second // enough for what must not happen
)

// tieredCase is a simulation without random faults. Its topic has one partition, whose segments have ten records of 75
// bytes. The disks keep only what is not uploaded. The methods end the test if they fail.
type tieredCase struct {
	*tieredCluster
	leader *simulator.Node
	kafka  *kgo.Client
	admin  *kadm.Client
	logged simulator.Log
}

// runTiered runs a case. The topic is on the first two brokers. Properties have the form name=value.
func runTiered(t *testing.T, brokers int, run func(*tieredCase), properties ...string) {
	runBeforeTiered(t, brokers, func(c *tieredCase) {
		c.create()
		run(c)
	}, properties...)
}

// runBeforeTiered runs a case that creates the topic itself.
func runBeforeTiered(t *testing.T, brokers int, run func(*tieredCase), properties ...string) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	all := map[string]string{"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "auto.create.topics.enable": "false"}
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		all[name] = value
	}
	synctest.Test(t, func(t *testing.T) {
		c := &tieredCase{}
		c.tieredCluster = newTieredCluster(t, brokers, 1, slog.New(slog.NewTextHandler(&c.logged, nil)), all)
		c.leader, c.kafka, c.Watched = c.Nodes[0], c.client(), c.Watched[:1]
		c.admin = kadm.NewClient(c.kafka)
		defer func() {
			c.kafka.Close()
			c.close()
			if c.Report(); t.Failed() {
				t.Log(c.logged.String())
			}
		}()
		run(c)
	})
}

func (c *tieredCase) check(errs ...error) {
	c.T.Helper()
	if err := errors.Join(errs...); err != nil {
		c.T.Fatal(err)
	}
}

func (c *tieredCase) await(what string, is func() bool) {
	if !c.WithinEvery(100*time.Millisecond, tierLimit, what, is) {
		c.T.FailNow()
	}
}

// becomes waits until get returns want, and checks that it stays so.
func (c *tieredCase) becomes(want string, get func() string) {
	c.T.Helper()
	c.WithinEvery(100*time.Millisecond, tierLimit, want, func() bool { return get() == want })
	time.Sleep(someRounds)
	if got := get(); got != want {
		c.T.Fatalf("%s, want %s", got, want)
	}
}

func (c *tieredCase) create() {
	simulator.CreateTopicOnBrokers(c.T, c.kafka, simulator.MainTopic, "1", []int32{1, 2}[:min(2, len(c.Nodes))]...)
	c.alter(simulator.MainTopic, "remote.storage.enable=true", "segment.bytes=750", "local.retention.bytes=1")
}

func (c *tieredCase) alter(topic string, settings ...string) {
	c.T.Helper()
	c.await("all brokers know "+topic, func() bool { // the request may go to any of them
		return !slices.ContainsFunc(c.Nodes, func(b *simulator.Node) bool {
			running := b.Broker()
			if running == nil {
				return false
			}
			_, known := running.Parts().View.Snapshot().Partition(protocol.TopicPartition{Topic: topic})
			return !known
		})
	})
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	results, err := c.admin.AlterTopicConfigs(c.T.Context(), changes, topic)
	c.check(err)
	c.check(results[0].Err)
	time.Sleep(time.Second)
}

// fill writes 35 records, and waits until 30 are only remote.
func (c *tieredCase) fill() []string {
	c.T.Helper()
	values := c.write("fill", 35)
	c.has(0, 30, 3)
	return values
}

// has waits for the leader's start offsets, and for the objects of a number of segments.
func (c *tieredCase) has(start, localStart int64, segments int) {
	c.T.Helper()
	const format = "start %d, local start %d, %d objects"
	c.becomes(fmt.Sprintf(format, start, localStart, 3*segments), func() string {
		s := c.status()
		return fmt.Sprintf(format, s.Start, s.LocalStart, len(c.objects()))
	})
}

func (c *tieredCase) parts() broker.Parts { return c.leader.Broker().Parts() }

func (c *tieredCase) status() tierstatus.Partition { return c.statusOf(0) }

// reports waits until the leader's report and log have a failure.
func (c *tieredCase) reports(operation, cause, text string) {
	c.await(fmt.Sprintf("a failure of %s with the cause %s and the text %q", operation, cause, text), func() bool {
		return c.logged.Contains(text) && slices.ContainsFunc(c.status().Failures, func(f tierstatus.Failure) bool {
			return f.Operation == operation && f.Cause == cause && strings.Contains(f.Error, text)
		})
	})
}

func (c *tieredCase) recovers() {
	c.await("no failure", func() bool { return len(c.status().Failures) == 0 })
}

// fail lets the requests with a method fail, if their key has a suffix.
func (c *tieredCase) fail(method, suffix string, fault buckettest.Fault) {
	c.store.Inject(func(r *http.Request) buckettest.Fault {
		if r.Method == method && strings.HasSuffix(buckettest.Key(r), suffix) {
			return fault
		}
		return buckettest.None
	})
}

// restart kills the leader, removes files or folders from its disk, and starts it.
func (c *tieredCase) restart(lost ...string) {
	c.leader.Kill()
	for _, name := range lost {
		_, err := c.leader.Disk.Stat(name)
		c.check(err, c.leader.Disk.RemoveAll(name))
	}
	c.leader.Start()
	c.await("the broker runs", func() bool { return c.leader.Broker() != nil })
}

func (c *tieredCase) awaitLeader(id int32) {
	c.leader = c.Nodes[id-1]
	c.await(c.leader.Name()+" leads", func() bool { return c.leader.Broker() != nil && c.leader.Broker().Leads(simulator.MainPartition(0)) })
}

func (c *tieredCase) deleteRecords(topic string, before int64) {
	c.T.Helper()
	results, err := c.admin.DeleteRecords(c.T.Context(), kadm.OffsetsList{{Topic: topic, At: before}}.Offsets())
	c.check(err, results.Error())
}

// readsFrom checks what a consumer gets from the start of the log.
func (c *tieredCase) readsFrom(start int, all []string) {
	c.T.Helper()
	consumer := c.client()
	defer consumer.Close()
	defer time.AfterFunc(tierLimit, consumer.Close).Stop()
	consumer.AddConsumeTopics(simulator.MainTopic)
	var got []string
	for len(got) < len(all)-start {
		fetches := consumer.PollFetches(c.T.Context())
		c.check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, all[start:]) {
		c.T.Fatalf("the topic has %q, want %q", got, all[start:])
	}
}

// lastTiered sends one ListOffsets for the last offset that is uploaded.
func (c *tieredCase) lastTiered() (int64, error) {
	w := c.NewWire()
	defer w.Close()
	resp, err := w.Ask(c.leader.ID, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: simulator.MainTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -5}}},
	}}, 9, time.Minute)
	c.check(err)
	p := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// metrics checks metrics of the topic and their totals. The names lack their common prefix.
func (c *tieredCase) metrics(want map[string]int) {
	c.T.Helper()
	got := simulator.Scrape(c.T, c.leader.Broker())
	for name, n := range want {
		got.Expect(c.T, fmt.Sprintf("%[1]s %[2]d\n%[1]s{topic=%[3]q} %[2]d", "kafka_server_brokertopicmetrics_"+name, n, simulator.MainTopic))
	}
}

func (c *tieredCase) reassign(topic string, replicas ...int32) {
	results, err := c.admin.AlterPartitionAssignments(c.T.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	c.check(err, results.Error())
	c.await("the reassignment has ended", func() bool {
		p, ok := c.parts().View.Snapshot().Partition(protocol.TopicPartition{Topic: topic})
		return ok && slices.Equal(p.Replicas, replicas) && simulator.InSync(p)
	})
}
