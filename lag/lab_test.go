package lag

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

// lab is a coordinator of all groups, and the leaders of their topics. It runs in a bubble.
type lab struct {
	*Reporter
	t      *testing.T
	log    *coordinatortest.Log
	groups *group.Coordinator

	mu          sync.Mutex
	ends        map[string]int64        // of all partitions of a topic
	delays      map[int32]time.Duration // how long a leader takes for each partition of a request
	requests    map[int32]int
	gaps        string // the report on each topic, or "" for none
	gapRequests int
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, log: coordinatortest.New(), ends: map[string]int64{}, delays: map[int32]time.Duration{}, requests: map[int32]int{}}
	settings := group.Settings{
		Limits:                 group.Limits{MaxSize: 1, OffsetsRetention: 24 * time.Hour},
		RetentionCheckInterval: time.Hour, CommitTimeout: time.Second, RequiredAcks: -1, LoadBufferBytes: 1 << 20, MemoryBytes: 1 << 30,
	}
	groups, err := group.New(group.Config{Settings: settings, Partitions: func(context.Context) (int32, error) { return 1, nil }}, l.log)
	if err == nil {
		err = groups.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		groups.Stop()
		time.Sleep(time.Minute) // for the requests that nobody waits for
	})
	l.groups = groups
	l.Reporter = &Reporter{Groups: groups, View: cluster.NewView(), Peers: l}
	l.coordinate(1, true)
	return l
}

func (l *lab) coordinate(epoch int32, leads bool) {
	l.log.Lead(0, epoch)
	l.groups.RoleChanged(coordinator.RoleChange{Partition: protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic}, Epoch: epoch, Leader: leads})
	synctest.Wait()
}

func (l *lab) create(topic string, partitions, leader int32, end int64) {
	u := cluster.TopicUpdate{Name: topic}
	for n := range partitions {
		u.Partitions = append(u.Partitions, cluster.Partition{ID: n, Leader: leader})
	}
	l.View.Apply(cluster.Update{Topics: []cluster.TopicUpdate{u}})
	l.setEnd(topic, end)
}

func (l *lab) setEnd(topic string, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ends[topic] = end
}

func (l *lab) setDelay(leader int32, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delays[leader] = d
}

// commit commits an offset in the first partitions of a topic.
func (l *lab) commit(id, topic string, partitions int32, offset int64) {
	c := &group.Commit{Group: id, Generation: group.NoGeneration}
	for n := range partitions {
		c.Offsets = append(c.Offsets, group.CommitOffset{Topic: topic, Partition: n, Offset: offset, CommitMS: group.NoTime, ExpireMS: group.NoExpiry})
	}
	done := make(chan struct{})
	l.groups.CommitOffsets(c, func() { close(done) })
	<-done
	if err := c.Offsets[0].Err; err != nil {
		l.t.Fatal(err)
	}
}

// Send responds to ListOffsets as a leader.
func (l *lab) Send(ctx context.Context, to peer.Target, req kmsg.Request) (kmsg.Response, error) {
	if describe, ok := req.(*kmsg.DescribeConfigsRequest); ok {
		return l.describeGaps(describe), nil
	}
	resp, delay := &kmsg.ListOffsetsResponse{}, time.Duration(0)
	l.mu.Lock()
	l.requests[to.Broker]++
	for _, t := range req.(*kmsg.ListOffsetsRequest).Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: l.ends[t.Topic]})
			delay += l.delays[to.Broker]
		}
		resp.Topics = append(resp.Topics, out)
	}
	l.mu.Unlock()
	return resp, async.Sleep(ctx, delay)
}

func (l *lab) describeGaps(req *kmsg.DescribeConfigsRequest) kmsg.Response {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gapRequests++
	resp := &kmsg.DescribeConfigsResponse{}
	for _, r := range req.Resources {
		out := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
		if l.gaps != "" {
			out.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: r.ConfigNames[0], Value: new(l.gaps)}}
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// samples returns the lines of the samples that write writes.
func samples(write func(*metrics.Writer)) (lines []string) {
	w := metrics.NewFuncWriter(func(s *metrics.Sample) {
		lines = append(lines, strings.Join(append([]string{s.Family}, s.Labels...), " ")+fmt.Sprint(": ", s.Value))
	})
	write(w)
	return lines
}
