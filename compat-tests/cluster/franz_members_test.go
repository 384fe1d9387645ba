package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// franzProgram is the environment variable that makes this test program run members with franz-go.
const franzProgram = "CLUSTER_FRANZ_MEMBERS"

// runFranzProgram does for franz-go what clients/members.py does for librdkafka.
func runFranzProgram(bootstrap, journal string) {
	file, err := os.OpenFile(journal, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	stops := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[0] == "stop" {
			stops[words[1]]()
			continue
		}
		m := &franzThread{journal: file, name: words[1], role: role{group: words[2], topic: words[3], mode: words[4], instance: words[5]}}
		ctx, stop := context.WithCancel(context.Background())
		stops[m.name] = stop
		go m.run(ctx, strings.Split(bootstrap, ","))
	}
}

// franzThread is one member in the franz-go program.
type franzThread struct {
	role
	name    string
	journal *os.File

	mu      sync.Mutex
	results map[string]error // of acknowledgements since the last poll, by partition
}

func (m *franzThread) say(words ...any) {
	line := strings.ReplaceAll(fmt.Sprintln(words...), "\n", " ")
	if _, err := fmt.Fprintln(m.journal, m.group, m.name, line); err != nil {
		log.Fatal(err)
	}
}

func (m *franzThread) run(ctx context.Context, brokers []string) {
	opts := []kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.ClientID(m.name), kgo.ConsumeTopics(m.topic), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(2 * time.Second), kgo.RequestTimeoutOverhead(30 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.AlwaysRetryEOF(),
	}
	work, more := m.consume, m.consumerOptions
	if strings.HasPrefix(m.mode, "share") {
		work, more = m.share, m.shareOptions
	}
	c, err := kgo.NewClient(append(opts, more()...)...)
	if err != nil {
		m.say("failed", err)
		return
	}
	work(ctx, c)
	id, _ := c.GroupMetadata()
	c.CloseAllowingRebalance()
	if m.instance != "-" {
		m.leaveStatic(brokers, id)
	}
	m.say("closed")
}

// leaveStatic repeats the last heartbeat of a static member. franz-go 1.22 sends it without the instance id. Kafka
// 4.3.1 refuses that, too, and the next member with this id has to wait until the session ends.
func (m *franzThread) leaveStatic(brokers []string, id string) {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.InstanceID, req.MemberEpoch = m.group, id, &m.instance, -2
	if resp, err := req.RequestWith(context.Background(), c); err != nil || resp.ErrorCode != 0 {
		m.say("failed", "to leave:", err, resp)
	}
}

func (m *franzThread) consumerOptions() []kgo.Opt {
	listener := func(event string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			words := []any{event}
			for topic, partitions := range topics {
				for _, p := range partitions {
					words = append(words, partitionName(topic, p))
				}
			}
			m.say(words...)
		}
	}
	opts := []kgo.Opt{
		kgo.ConsumerGroup(m.group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(200 * time.Millisecond),
		kgo.OnPartitionsAssigned(listener("assigned")), kgo.OnPartitionsRevoked(listener("revoked")), kgo.OnPartitionsLost(listener("lost")),
	}
	opts = append(opts, map[string][]kgo.Opt{
		"uniform":     {kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer())},
		"range":       {kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())},
		"eager":       {kgo.Balancers(kgo.RangeBalancer())},
		"cooperative": {kgo.Balancers(kgo.CooperativeStickyBalancer())},
	}[m.mode]...)
	if m.instance != "-" {
		opts = append(opts, kgo.InstanceID(m.instance))
	}
	if strings.HasPrefix(m.topic, "^") {
		opts = append(opts, kgo.ConsumeRegex())
	}
	return opts
}

func (m *franzThread) poll(ctx context.Context, c *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	fetches := c.PollFetches(ctx)
	fetches.EachError(func(_ string, _ int32, err error) {
		if !errors.Is(err, ctx.Err()) {
			m.say("warning", err)
		}
	})
	return fetches.Records()
}

func (m *franzThread) consume(ctx context.Context, c *kgo.Client) {
	for ctx.Err() == nil {
		for _, r := range m.poll(ctx, c) {
			m.say("read", partitionName(r.Topic, r.Partition), r.Offset)
		}
		if err := c.CommitUncommittedOffsets(context.Background()); err != nil {
			m.say("warning", err)
		}
		c.AllowRebalance()
	}
}

func (m *franzThread) shareOptions() []kgo.Opt {
	m.results = map[string]error{}
	opts := []kgo.Opt{kgo.ShareGroup(m.group), kgo.ShareMaxRecords(10), kgo.WithHooks(m), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, r := range results {
			p := partitionName(r.Topic, r.Partition)
			m.results[p] = errors.Join(m.results[p], r.Err)
		}
	})}
	if m.mode == "share-limit" {
		opts = append(opts, kgo.ShareMaxRecordsStrict())
	}
	return opts
}

// OnFetchRecordBuffered reports a delivery when it arrives. franz-go fetches ahead, so a poll may return it much later.
func (m *franzThread) OnFetchRecordBuffered(r *kgo.Record) {
	m.say("fetched", partitionName(r.Topic, r.Partition), r.Offset, r.DeliveryCount(), time.Now().UnixMilli())
}

func (m *franzThread) share(ctx context.Context, c *kgo.Client) {
	for ctx.Err() == nil {
		// Renewed records are accepted in the second pass.
		for pass, records := 1, m.poll(ctx, c); len(records) > 0; pass++ {
			records = m.acknowledge(c, records, pass)
		}
	}
}

// acknowledge acknowledges records and waits for the responses. It returns those that it has renewed.
func (m *franzThread) acknowledge(c *kgo.Client, records []*kgo.Record, pass int) (renewed []*kgo.Record) {
	statuses := make([]kgo.AckStatus, len(records))
	partitions := map[string]bool{}
	for i, r := range records {
		switch task, _, _ := strings.Cut(string(r.Value), " "); {
		case task == "poison", task == "retry" && r.DeliveryCount() == 1:
			statuses[i] = kgo.AckRelease
		case task == "reject":
			statuses[i] = kgo.AckReject
		case task == "renew" && pass == 1:
			statuses[i], renewed = kgo.AckRenew, append(renewed, r)
		default:
			statuses[i] = kgo.AckAccept
		}
		partitions[partitionName(r.Topic, r.Partition)] = true
		m.say("got", partitionName(r.Topic, r.Partition), r.Offset, r.DeliveryCount(), statuses[i], time.Now().UnixMilli())
	}
	time.Sleep(10 * time.Millisecond) // the work, so that faults meet acquired records
	m.mu.Lock()
	clear(m.results)
	m.mu.Unlock()
	m.say("acknowledging", time.Now().UnixMilli())
	for i, r := range records {
		r.Ack(statuses[i])
	}
	flushErr := context.DeadlineExceeded
	for errors.Is(flushErr, context.DeadlineExceeded) { // after a retriable error, franz-go 1.22.2 waits for another flush
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		flushErr = c.FlushAcks(ctx)
		cancel()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range partitions {
		if err, found := m.results[p]; found && err == nil && flushErr == nil {
			m.say("confirmed", p)
		} else {
			m.say("unconfirmed", p, errors.Join(err, flushErr))
		}
	}
	return renewed
}
