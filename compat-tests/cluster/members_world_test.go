package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// This file has what all tests of Kafka 4's consumer groups and share groups need.

const (
	shareStateTopic = "__share_group_state"
	// memberSession is long, because a member that lives must never lose its session.
	memberSession   = 10 * time.Second
	queuePartitions = 3
)

// memberProperties make groups react quickly. Kafka 4.3.1 accepts them, too.
func memberProperties(replicas int, more ...string) []string {
	properties := []string{
		"auto.create.topics.enable=false", "offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3",
		fmt.Sprint("offsets.topic.replication.factor=", replicas), fmt.Sprint("share.coordinator.state.topic.replication.factor=", replicas),
		fmt.Sprint("min.insync.replicas=", min(replicas, 2)), fmt.Sprint("share.coordinator.state.topic.min.isr=", min(replicas, 2)),
		"group.share.min.record.lock.duration.ms=1000",
	}
	for _, kind := range []string{"group.consumer.", "group.share."} {
		properties = append(properties, kind+"min.heartbeat.interval.ms=100", kind+"heartbeat.interval.ms=300", kind+"assignment.interval.ms=100",
			kind+"min.session.timeout.ms=1000", fmt.Sprint(kind+"session.timeout.ms=", memberSession.Milliseconds()))
	}
	return append(properties, more...)
}

// memberWorld is a cluster with programs that run members. Each subtest has a copy, see run.
type memberWorld struct {
	coordinatedWorld
	addrs    []string
	admin    *kadm.Client
	journal  *journal
	programs []*program
	pace     func() // see keepUp
}

func newMemberWorld(t *testing.T, c *harness.Cluster, addrs []string, libraries ...string) *memberWorld {
	t.Helper()
	w := &memberWorld{addrs: addrs, journal: newJournal(t)}
	w.t, w.cluster, w.client = t, c, client(t, addrs, kgo.RequestTimeoutOverhead(3*time.Second), kgo.ProduceRequestTimeout(3*time.Second))
	w.admin = kadm.NewClient(w.client)
	if c != nil {
		w.awaitFeatures(true)
	}
	for _, library := range libraries {
		w.programs = append(w.programs, startProgram(t, library, addrs, w.journal))
	}
	return w
}

// run runs a subtest, and then stops its members.
func (w memberWorld) run(name string, test func(*memberWorld)) {
	w.t.Run(name, func(t *testing.T) {
		w.t = t
		defer func() {
			if t.Failed() {
				for _, p := range w.programs {
					p.kill()
					p.launch()
				}
			}
		}()
		test(&w)
		stopMembers(t, w.members()...)
	})
}

func (w *memberWorld) members() (all []*member) {
	for _, p := range w.programs {
		all = append(all, p.members...)
	}
	return all
}

func (w *memberWorld) await(what string, is func() bool) {
	w.t.Helper()
	w.journal.await(w.t, what, func() bool {
		if w.pace != nil {
			w.pace()
		}
		return is()
	})
}

func (w *memberWorld) soon() context.Context { return within(w.t, 5*time.Second) }

// awaitFeatures waits until the new groups are on or off at all brokers that have them.
func (w *memberWorld) awaitFeatures(on bool) {
	w.t.Helper()
	for _, m := range w.cluster.Members {
		if m.Kind() != "Gracchus" {
			continue
		}
		broker := client(w.t, []string{m.Addr})
		w.await(fmt.Sprintf("broker %d announces the features: %v", m.ID, on), func() bool {
			levels := w.featureLevels(broker.SeedBrokers()[0])
			return levels != nil && (levels["group.version"] > 0) == on && (levels["share.version"] > 0) == on
		})
		broker.Close()
	}
}

// featureLevels returns the levels that a broker announces, or nil after an error.
func (w *memberWorld) featureLevels(broker *kgo.Broker) map[string]int16 {
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}).RequestWith(w.soon(), broker)
	if err != nil {
		return nil
	}
	levels := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	return levels
}

// create creates a topic with a replica on each broker.
func (w *memberWorld) create(topic string, partitions int32, settings ...string) {
	w.t.Helper()
	create(w.t, w.client, topic, partitions, int16(len(w.addrs)), topicSettings(settings...))
}

// configure sets NAME=VALUE pairs of a group, and waits until all brokers have them.
func (w *memberWorld) configure(group string, settings ...string) {
	w.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for name, value := range topicSettings(settings...) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(within(w.t, time.Minute), w.client)
	if err != nil {
		w.t.Fatal(err)
	}
	if r := resp.Resources[0]; r.ErrorCode != 0 {
		w.t.Fatalf("configure %s: %s %s", group, errorOf(r.ErrorCode), *r.ErrorMessage)
	}
	w.awaitSettings(group, settings...)
}

func (w *memberWorld) awaitSettings(group string, settings ...string) {
	w.t.Helper()
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}}}
	for _, broker := range w.client.SeedBrokers() {
		w.await(fmt.Sprint(group, " has the settings ", settings), func() bool {
			resp, err := req.RequestWith(w.soon(), broker)
			if err != nil {
				return false
			}
			found := 0
			for _, c := range resp.Resources[0].Configs {
				if c.Value != nil && slices.Contains(settings, c.Name+"="+*c.Value) {
					found++
				}
			}
			return found == len(settings)
		})
	}
}

// feed produces records to a topic until end is called.
type feed struct {
	topic string
	stop  context.CancelFunc
	ended chan struct{}
	limit atomic.Int64 // the feed pauses when it has sent so many records

	mu   sync.Mutex
	sent map[place]string // the values of the acknowledged records
	ends map[string]int64 // by partition
	err  error
}

// startFeed produces 200 records a second. Their values begin with the tasks in turn, see program.
func (w *memberWorld) startFeed(topic string, partitions int32, tasks ...string) *feed {
	ctx, stop := context.WithCancel(w.t.Context())
	f := &feed{topic: topic, stop: stop, ended: make(chan struct{}), sent: map[place]string{}, ends: map[string]int64{}}
	f.limit.Store(math.MaxInt64)
	for p := range partitions {
		f.ends[partitionName(topic, p)] = 0
	}
	producer := client(w.t, w.addrs, kgo.ProducerLinger(40*time.Millisecond), kgo.MetadataMaxAge(2*time.Second),
		kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(2*time.Second))
	go func() {
		defer close(f.ended)
		for n := 0; ctx.Err() == nil; n++ {
			value := fmt.Appendf(nil, "%s %d", tasks[n/int(partitions)%len(tasks)], n)
			producer.Produce(context.Background(), &kgo.Record{Topic: topic, Partition: int32(n) % partitions, Value: value}, f.done)
			for pause := n%4 == 3; pause; pause = ctx.Err() == nil && int64(n) >= f.limit.Load() {
				time.Sleep(20 * time.Millisecond)
			}
		}
		flush, cancel := context.WithTimeout(context.Background(), 90*time.Second)
		defer cancel()
		if err := producer.Flush(flush); err != nil {
			f.done(nil, err)
		}
	}()
	return f
}

// keepUp keeps a feed at most 1,000 records ahead of share groups. On a busy machine they would never catch up.
func (w *memberWorld) keepUp(f *feed, groups ...string) {
	w.pace = func() {
		slowest := int64(math.MaxInt64)
		for _, group := range groups {
			finished := int64(0)
			for _, offset := range w.journal.group(group).queue.latest {
				finished += offset
			}
			slowest = min(slowest, finished)
		}
		f.limit.Store(slowest + 1000)
	}
	w.pace()
}

func (f *feed) done(r *kgo.Record, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil {
		f.err = err
		return
	}
	at := place{partitionName(r.Topic, r.Partition), r.Offset}
	f.sent[at], f.ends[at.partition] = string(r.Value), r.Offset+1
}

// produced returns the offsets after the acknowledged records, by partition.
func (f *feed) produced() map[string]int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.ends)
}

// end waits for the last acknowledgements.
func (f *feed) end(t *testing.T) {
	t.Helper()
	f.stop()
	<-f.ended
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		t.Fatalf("produce to %s: %v", f.topic, f.err)
	}
}

// awaitReading waits until consumer groups have read a record of each partition that is newer than this call.
func (w *memberWorld) awaitReading(f *feed, groups ...string) {
	w.t.Helper()
	for p, end := range f.produced() {
		for _, group := range groups {
			w.await(fmt.Sprintf("%s has read offset %d of %s", group, end, p), func() bool { return w.journal.group(group).next[p] > end })
		}
	}
}

// awaitFinishing waits until share groups have got further in each partition of a feed.
func (w *memberWorld) awaitFinishing(f *feed, groups ...string) {
	w.t.Helper()
	w.journal.read(w.t)
	before := map[string]map[string]int64{}
	for _, group := range groups {
		before[group] = maps.Clone(w.journal.group(group).queue.latest)
	}
	for p := range f.produced() {
		for _, group := range groups {
			w.await(fmt.Sprintf("%s has finished a record after offset %d of %s", group, before[group][p], p), func() bool {
				return w.journal.group(group).queue.latest[p] > before[group][p]
			})
		}
	}
}

// describeFailure logs what the feed, the coordinators and the leaders know, if the test has failed.
func (w *memberWorld) describeFailure(f *feed, queues ...string) {
	if !w.t.Failed() {
		return
	}
	f.mu.Lock()
	w.t.Logf("the feed has the ends %v, the limit %d and the error %v", f.ends, f.limit.Load(), f.err)
	f.mu.Unlock()
	for _, group := range queues {
		w.t.Logf("%s has finished records up to %v", group, w.journal.group(group).queue.latest)
		members, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}).RequestWith(w.soon(), w.client)
		w.t.Logf("the members of %s: %+v, error %v", group, members, err)
		for _, m := range w.cluster.Members {
			response, err := w.client.Broker(m.ID).Request(w.soon(), &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{"gracchus.share.status"},
			}}})
			report, _ := json.Marshal(response) // a response has nothing that JSON refuses
			w.t.Logf("broker %d reports of %s: %s, error %v", m.ID, group, report, err)
		}
	}
}

// committed returns a group's offsets by partition, or nil after an error.
func (w *memberWorld) committed(group string) map[string]int64 {
	found, err := w.admin.FetchOffsets(w.soon(), group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return map[string]int64{}
	}
	if err != nil || found.Error() != nil {
		return nil
	}
	offsets := map[string]int64{}
	found.Each(func(o kadm.OffsetResponse) { offsets[partitionName(o.Topic, o.Partition)] = o.At })
	return offsets
}

// awaitCommitted waits until consumer groups have read and committed up to the given offsets.
func (w *memberWorld) awaitCommitted(ends map[string]int64, groups ...string) {
	w.t.Helper()
	for _, group := range groups {
		w.await(fmt.Sprint(group, " has read and committed ", ends), func() bool {
			return maps.Equal(w.journal.group(group).next, ends) && maps.Equal(w.committed(group), ends)
		})
	}
}

// awaitNoLag waits until share groups have the lag 0 in the partitions of a topic.
func (w *memberWorld) awaitNoLag(topic string, partitions int, groups ...string) {
	w.t.Helper()
	for _, group := range groups {
		w.awaitLag(group, topic, make([]int64, partitions)...)
	}
}

// awaitLag waits until a share group has these lags in the partitions of a topic.
func (w *memberWorld) awaitLag(group, topic string, want ...int64) {
	w.t.Helper()
	var described kadm.DescribedShareGroupsOffsets
	var got []int64
	var err error
	defer func() {
		if !slices.Equal(got, want) {
			w.t.Logf("the offsets are %+v; error %v", described, err)
		}
	}()
	w.await(fmt.Sprint(group, " has the lags ", want), func() bool {
		described, err = w.admin.DescribeShareGroupOffsets(w.soon(), group)
		got = nil
		for _, o := range described[group].Offsets.Sorted() {
			if o.Topic == topic && o.Err == nil {
				got = append(got, o.Lag)
			}
		}
		return slices.Equal(got, want)
	})
}

// awaitShared waits until the running members of a consumer group own all of its partitions, and each owns some.
func (w *memberWorld) awaitShared(group string, partitions int) {
	w.t.Helper()
	book := w.journal.group(group)
	w.await(fmt.Sprintf("the members of %s share %d partitions", group, partitions), func() bool {
		return len(book.owners) == partitions &&
			!slices.ContainsFunc(w.members(), func(m *member) bool { return m.group == group && len(book.owned(m.name)) == 0 })
	})
}

// awaitStable waits until a group of the new protocol is stable, and its running members own what the
// coordinator says.
func (w *memberWorld) awaitStable(group string, partitions int) (described kadm.DescribedConsumerGroup) {
	w.t.Helper()
	w.awaitShared(group, partitions)
	book, stable := w.journal.group(group), false
	defer func() {
		if !stable {
			w.t.Logf("the owners are %v, and the coordinator says %+v", book.owners, described)
		}
	}()
	w.await(group+" is stable", func() bool {
		all, _ := w.admin.DescribeConsumerGroups(w.soon(), group) // after an error it has no state
		described = all[group]
		owners := map[string]string{}
		for _, m := range described.Members {
			m.Assignment.Each(func(topic string, p int32) { owners[partitionName(topic, p)] = m.ClientID })
		}
		running := slices.DeleteFunc(w.members(), func(m *member) bool { return m.group != group })
		stable = described.State == "Stable" && len(described.Members) == len(running) && len(owners) == partitions && maps.Equal(owners, book.owners)
		return stable
	})
	return described
}

// awaitType waits until ListGroups shows a group with a type, and in the state Stable.
func (w *memberWorld) awaitType(group, kind string) {
	w.t.Helper()
	w.await(fmt.Sprintf("%s is a stable group of the type %s", group, kind), func() bool {
		listed, err := w.admin.ListGroupsByType(w.soon(), []string{kind})
		return err == nil && listed[group].State == "Stable"
	})
}

// awaitPartitions waits until all brokers but one say something about all partitions.
func (w *memberWorld) awaitPartitions(except int, what string, is func(kmsg.MetadataResponseTopicPartition) bool) {
	w.t.Helper()
	for i, broker := range w.client.SeedBrokers() {
		if i+1 == except {
			continue
		}
		w.await(fmt.Sprintf("broker %d says that %s", i+1, what), func() bool {
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(within(w.t, time.Second), broker)
			return err == nil && len(m.Topics) > 0 && !slices.ContainsFunc(m.Topics, func(topic kmsg.MetadataResponseTopic) bool {
				return slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return !is(p) })
			})
		})
	}
}

func (w *memberWorld) awaitTakeOver(victim int) {
	w.t.Helper()
	w.awaitPartitions(victim, "other brokers have taken over", func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && int(p.Leader) != victim
	})
}

func (w *memberWorld) awaitInSync() {
	w.t.Helper()
	w.awaitPartitions(0, "all replicas are in sync", func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && len(p.ISR) == len(p.Replicas)
	})
}

// lead makes a broker the leader of all partitions of a topic.
func (w *memberWorld) lead(broker int32, topic string) {
	w.t.Helper()
	w.await(fmt.Sprint("broker ", broker, " leads ", topic), func() bool {
		var move kadm.AlterPartitionAssignmentsReq
		var others kadm.TopicsSet
		found, err := w.admin.ListTopics(w.soon(), topic)
		found.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != broker {
				move.Assign(p.Topic, p.Partition, []int32{broker, broker%3 + 1, (broker+1)%3 + 1})
				others.Add(p.Topic, p.Partition)
			}
		})
		if len(others) > 0 { // the next attempt shows the result
			_, _ = w.admin.AlterPartitionAssignments(w.soon(), move)
			_, _ = w.admin.ElectLeaders(w.soon(), kadm.ElectPreferredReplica, others)
		}
		return err == nil && found.Error() == nil && len(others) == 0
	})
}

// expectNoErrors fails the test for each error that a broker has logged.
func expectNoErrors(t *testing.T, m *harness.Member) {
	t.Helper()
	for line := range strings.Lines(m.Output()) {
		if strings.Contains(line, "] ERROR ") || strings.Contains(line, "level=ERROR") {
			t.Errorf("%s has logged %s", m.Kind(), line)
		}
	}
}
