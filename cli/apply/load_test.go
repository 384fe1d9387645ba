package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// applications runs clients, and fails the test for each error that one of them sees.
type applications struct {
	*testCluster
	ctx      context.Context
	running  sync.WaitGroup
	counters map[string]*atomic.Int64 // of the records of each application
}

func newApplications(c *testCluster) *applications {
	ctx, cancel := context.WithCancel(c.t.Context())
	l := &applications{testCluster: c, ctx: ctx, counters: map[string]*atomic.Int64{}}
	c.t.Cleanup(func() {
		cancel()
		l.running.Wait()
	})
	return l
}

// pause is the time between two requests of an application. Without one, the simulated clock would never advance.
const pause = 10 * time.Millisecond

// repeat calls work until it fails or the test ends. work returns the number of its records.
func (l *applications) repeat(name string, work func() (int, error)) {
	counter := new(atomic.Int64)
	l.counters[name] = counter
	l.running.Go(func() {
		for l.ctx.Err() == nil {
			n, err := work()
			if err != nil && l.ctx.Err() == nil {
				l.t.Errorf("%s: %v", name, err)
				return
			}
			counter.Add(int64(n))
			time.Sleep(pause)
		}
	})
}

// produce writes to each partition all the time, so each leader decides about its rights all the time.
func (l *applications) produce(user, topic string, partitions int32) {
	client := l.client(user, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	l.repeat(user+" writes "+topic, func() (int, error) {
		var records []*kgo.Record
		for p := range partitions {
			records = append(records, &kgo.Record{Topic: topic, Partition: p})
		}
		return len(records), client.ProduceSync(l.ctx, records...).FirstErr()
	})
}

func (l *applications) consume(user, topic string, group kgo.Opt) {
	client := l.client(user, kgo.ConsumeTopics(topic), group)
	l.repeat(user+" reads "+topic, func() (int, error) {
		fetches := client.PollFetches(l.ctx)
		return fetches.NumRecords(), fetches.Err()
	})
}

// waitFor is a producer that was deployed before its topic and its rights. It would create the topic. It is denied until all brokers
// have its grant, which the function then reports.
func (l *applications) waitFor(user, topic string) (granted func()) {
	var mayFail atomic.Bool
	mayFail.Store(true)
	client := l.client(user, kgo.AllowAutoTopicCreation())
	// Clients ask for a missing topic only every few seconds. One of many would ask just after the grant.
	asker := l.client(user).Broker(2)
	l.repeat(user+" writes "+topic, func() (int, error) {
		if !mayFail.Load() {
			return 1, client.ProduceSync(l.ctx, &kgo.Record{Topic: topic}).FirstErr()
		}
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation, req.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &topic}}
		_, err := req.RequestWith(l.ctx, asker)
		return 0, err
	})
	return func() { mayFail.Store(false) }
}

// advance waits until each application has handled more records.
func (l *applications) advance() {
	l.t.Helper()
	for name, counter := range l.counters {
		before := counter.Load()
		poll.Until(l.t, name, func() bool { return counter.Load() > before || l.t.Failed() })
		if l.t.Failed() { // an application has ended with an error
			l.t.FailNow()
		}
	}
}

const loadFile = `
topics:
  orders: {partitions: 3, replicationFactor: 3}
  #more-topics
queues:
  billing: {topics: [orders], #more-config
  }
acls:
  User:shop: [{topic: orders NAMES, allow: producer}]
  User:reader: [{topic: orders NAMES, allow: consumer}, {group: readers NAMES, allow: consumer}]
  User:worker: [{topic: orders NAMES, allow: consumer}, {group: billing NAMES, allow: consumer}]
  #more-acls
`

// One broker is 50 ms from ZooKeeper, so it learns of each change later than the others.
func TestNoApplicationSeesAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t)
		literal, prefixed := strings.NewReplacer(" NAMES", ""), strings.NewReplacer(" NAMES", ", prefix: true")
		c.apply(literal.Replace(loadFile))
		l := newApplications(c)
		l.produce("shop", "orders", 3)
		l.consume("reader", "orders", kgo.ConsumerGroup("readers"))
		l.consume("worker", "orders", kgo.ShareGroup("billing"))
		l.advance()
		c.delay(3, 50*time.Millisecond)

		for _, names := range []*strings.Replacer{prefixed, literal} {
			c.apply(names.Replace(loadFile))
			l.advance()
		}

		// Now the controller is the far one, so an application can create a topic faster than the command.
		c.delay(3, 0)
		c.delay(1, 50*time.Millisecond)
		granted := l.waitFor("waiting", "refunds")
		more := strings.NewReplacer(
			"3, replicationFactor: 3}", "4, replicationFactor: 3, config: {retention.ms: 30d, min.insync.replicas: 2}}",
			"#more-topics", "refunds: {partitions: 2, replicationFactor: 3, config: {retention.ms: 30d}}",
			"#more-config", "config: {errors.deadletterqueue.topic.name: dlq.billing}",
			"#more-acls", "User:waiting: [{topic: refunds, allow: producer}]\nquotas: [{user: waiting, config: {producer_byte_rate: 1e7}}]",
		).Replace(loadFile)
		c.apply(prefixed.Replace(more))
		granted()
		l.advance()
	})
}

// Unlisted resources are open. The first ACL of the topic must not shut out those whose grants have other patterns. Nor must the last.
func TestNoApplicationSeesAnErrorWhileATopicClosesAndOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, "allow.everyone.if.no.acl.found=true")
		c.apply("topics: {orders: {partitions: 3, replicationFactor: 3}}")
		l := newApplications(c)
		l.produce("shop", "orders", 3)
		l.produce("team", "orders", 3)
		l.advance()
		c.delay(3, 50*time.Millisecond)
		const file = "acls: {User:shop: [%s], User:team: [%s], User:reader: [%s]}"
		c.apply(fmt.Sprintf(file, "{topic: orders, allow: producer}", "{topic: ord, prefix: true, allow: producer}", "{topic: o, prefix: true, deny: All}"))
		l.advance()
		err := c.client("reader").ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		if !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("the denied user gets %v", err)
		}
		c.apply(fmt.Sprintf(file, "", "", ""))
		l.advance()
	})
}
