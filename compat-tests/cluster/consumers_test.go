package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumers is a consumer group that reads a topic. It stores what its members have processed
// and committed.
type consumers struct {
	name, topic string
	join        joiner

	leave   func() // makes the visitor leave; nil while there is no visitor
	leaving sync.WaitGroup

	mu         sync.Mutex
	processed  [faultPartitions][]bool // by offset
	acked      promises                // the highest acknowledged commits
	generation int32                   // the latest generation with an acknowledged commit
	commits    int
	wrong      []string
}

// promises are the acknowledged commits of each partition.
type promises [faultPartitions]promise

type promise struct {
	offset     int64
	generation int32
	member     string
}

func (p promise) String() string {
	return fmt.Sprintf("%d (of %s in generation %d)", p.offset, p.member, p.generation)
}

// joiner adds a member, which reads and commits until leave is called.
type joiner func(t *testing.T, g *consumers) (leave func())

// visit adds a visiting member, or lets it leave if there is one. It does not wait for either.
func (g *consumers) visit(t *testing.T) {
	if g.leave == nil {
		g.leave = g.join(t, g)
		return
	}
	g.leaving.Go(g.leave)
	g.leave = nil
}

func (g *consumers) removeVisitor() {
	if g.leave != nil {
		g.leave()
	}
	g.leave = nil
	g.leaving.Wait()
}

func (g *consumers) process(partition int32, offset int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	seen := &g.processed[partition]
	for int64(len(*seen)) <= offset {
		*seen = append(*seen, false)
	}
	(*seen)[offset] = true
}

// missing returns the first offset below end that no member has processed.
func (g *consumers) missing(partition int32, end int64) (offset int64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for ; offset < end; offset++ {
		if seen := g.processed[partition]; offset >= int64(len(seen)) || !seen[offset] {
			return offset, true
		}
	}
	return 0, false
}

// promised returns the commits acknowledged so far.
func (g *consumers) promised() (acked promises, generation int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.acked, g.generation
}

// acknowledged records an acknowledged commit. before and last are the state when the commit
// was sent.
func (g *consumers) acknowledged(partition int32, p promise, before promises, last int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.offset < before[partition].offset {
		g.bad("commits %v of partition %d, after %v was acknowledged", p, partition, before[partition])
	}
	if p.generation < last {
		g.bad("a commit was acknowledged in generation %d, after one in generation %d", p.generation, last)
	}
	if p.offset >= g.acked[partition].offset {
		g.acked[partition] = p
	}
	g.generation = max(g.generation, p.generation)
	g.commits++
}

// begins checks the first record that a member reads after it was assigned a partition. before
// is the state at the time of the assignment.
func (g *consumers) begins(partition int32, p promise, before promises) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.offset < before[partition].offset {
		g.bad("begins with %v in partition %d, after %v was acknowledged", p, partition, before[partition])
	}
}

// bad records a fault. The caller must hold mu.
func (g *consumers) bad(format string, args ...any) {
	const enough = 10
	if len(g.wrong) < enough {
		g.wrong = append(g.wrong, g.name+": "+fmt.Sprintf(format, args...))
	}
}

func (g *consumers) report(t *testing.T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, wrong := range g.wrong {
		t.Error(wrong)
	}
	processed := 0
	for _, seen := range g.processed {
		processed += len(seen)
	}
	t.Logf("%s: %d records, %d acknowledged offsets, up to generation %d", g.name, processed, g.commits, g.generation)
}

// commitPatience is the time limit for a commit. It is short, because a member that waits
// longer could miss the rebalance.
const commitPatience = 2 * time.Second

// franzMember is a member that uses franz-go. It commits the processed records before it reads
// more, and before it gives up partitions.
type franzMember struct {
	g      *consumers
	client *kgo.Client

	mu       sync.Mutex
	member   string             // member id at the time of the last assignment
	assigned map[int32]promises // the acknowledged commits when a partition was assigned; removed at its first record
}

func joinFranz(t *testing.T, addrs []string, g *consumers, balancer kgo.GroupBalancer) (leave func()) {
	t.Helper()
	m := &franzMember{g: g, assigned: map[int32]promises{}}
	m.client = client(t, addrs,
		kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topic), kgo.Balancers(balancer), kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.SessionTimeout(groupSession), kgo.RebalanceTimeout(groupRebalance), kgo.HeartbeatInterval(200*time.Millisecond),
		kgo.RequestTimeoutOverhead(2*time.Second), kgo.DialTimeout(2*time.Second),
		kgo.MetadataMaxAge(time.Second), // a replaced leader that does not know about its successor returns no records and no error
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, all map[string][]int32) { m.take(all[g.topic]) }),
		kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) { m.commit() }),
	)
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			m.client.PollFetches(ctx).EachRecord(m.process)
			m.commit()
			m.client.AllowRebalance()
		}
	})
	return leaver(t, g, func() {
		cancel()
		reading.Wait()
		m.client.CloseAllowingRebalance()
	})
}

// leaveLimit is the time limit for leaving the group. It is long, because a fault may affect
// the coordinator at the same time.
const leaveLimit = 30 * time.Second

// leaver returns a function that makes a member leave once. At the latest, the member leaves at
// the end of the test.
func leaver(t *testing.T, g *consumers, leave func()) func() {
	once := sync.OnceFunc(func() {
		left := make(chan struct{})
		go func() {
			defer close(left)
			leave()
		}()
		select {
		case <-left:
		case <-time.After(leaveLimit):
			g.mu.Lock()
			defer g.mu.Unlock()
			g.bad("a member has not left within %v", leaveLimit)
		}
	})
	t.Cleanup(once)
	return once
}

func (m *franzMember) take(partitions []int32) {
	acked, _ := m.g.promised()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.member, _ = m.client.GroupMetadata()
	for _, p := range partitions {
		m.assigned[p] = acked
	}
}

func (m *franzMember) process(r *kgo.Record) {
	m.mu.Lock()
	before, first := m.assigned[r.Partition]
	delete(m.assigned, r.Partition)
	m.mu.Unlock()
	if first {
		member, generation := m.client.GroupMetadata()
		m.g.begins(r.Partition, promise{r.Offset, generation, member}, before)
	}
	m.g.process(r.Partition, r.Offset)
}

// commit commits the offsets of processed records. If it fails, this member commits later, or
// another member processes the records again.
//
// A member that was out of the group must not commit before its next assignment. franz-go's
// cooperative client can rejoin with a new member id and keep its partitions and positions,
// although other members may have had the partitions in the meantime. It would then commit old
// offsets.
func (m *franzMember) commit() {
	offsets := m.client.UncommittedOffsets()
	if len(offsets) == 0 {
		return
	}
	before, last := m.g.promised()
	ctx, cancel := context.WithTimeout(context.Background(), commitPatience)
	defer cancel()
	ctx = kgo.PreCommitFnContext(ctx, func(req *kmsg.OffsetCommitRequest) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if req.MemberID != m.member {
			return errWasOut
		}
		return nil
	})
	m.client.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					m.g.acknowledged(p.Partition, promise{offsets[t.Topic][p.Partition].Offset, req.Generation, req.MemberID}, before, last)
				}
			}
		}
	})
}

var errWasOut = errors.New("the member has been out of the group since it was assigned its partitions")

// saramaMember is a member that uses sarama, which commits at intervals.
type saramaMember struct {
	process func(partition int32, offset int64)
}

func (saramaMember) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaMember) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m saramaMember) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for r := range claim.Messages() {
		m.process(r.Partition, r.Offset)
		session.MarkMessage(r, "")
	}
	return nil
}

// saramaRebalance is short, because sarama's time limit for every answer must be longer. A
// paused broker accepts connections but does not answer. sarama then waits for the whole limit,
// several times.
const saramaRebalance = 1500 * time.Millisecond

func joinSarama(t *testing.T, addrs []string, g *consumers) (leave func()) {
	t.Helper()
	config := sarama.NewConfig()
	config.Version, config.ApiVersionsRequest = sarama.MaxVersion, false
	config.Net.DialTimeout, config.Net.ReadTimeout, config.Net.WriteTimeout = 2*time.Second, saramaRebalance+500*time.Millisecond, 2*time.Second
	config.Metadata.Retry.Backoff, config.Metadata.RefreshFrequency = 100*time.Millisecond, time.Second
	config.Consumer.MaxWaitTime, config.Consumer.Retry.Backoff = 200*time.Millisecond, 200*time.Millisecond
	config.Consumer.Offsets.Initial, config.Consumer.Offsets.AutoCommit.Interval = sarama.OffsetOldest, 100*time.Millisecond
	group := &config.Consumer.Group
	group.Session.Timeout, group.Heartbeat.Interval = groupSession, 200*time.Millisecond
	group.Rebalance.Timeout, group.Rebalance.Retry.Backoff = saramaRebalance, 200*time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			member, err := sarama.NewConsumerGroup(addrs, g.name, config)
			for err == nil && ctx.Err() == nil {
				err = member.Consume(ctx, []string{g.topic}, saramaMember{g.process})
			}
			if member != nil {
				member.Close()
			}
			if ctx.Err() == nil {
				time.Sleep(100 * time.Millisecond)
			}
		}
	})
	return leaver(t, g, func() {
		cancel()
		reading.Wait()
	})
}
