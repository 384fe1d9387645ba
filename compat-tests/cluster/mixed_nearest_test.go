package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// nearest lets consumers read from a replica on our broker whose leader is Kafka, and the other way
// round. It also compares the answers of both kinds of leaders and followers.
func (m *mixed) nearest() {
	t := m.t
	t.Helper()
	const topic, records = "near", 1000
	assign(t, m.client, topic, []int32{1, ourBroker, 2}, []int32{ourBroker, 1, 2})
	produceBytes(t, m.client, topic, 2, records)
	for p, broker := range []int{ourBroker, 1} {
		since := sent(m.cluster)
		s := readWithFranz(t, m.cluster, topic, fmt.Sprint("rack-", broker), []int32{int32(p)})
		upTo(30*time.Second).Until(t, "the consumer has read all records", func() bool { return s.count() >= records })
		s.check(t)
		if bytes := since(); bytes[broker-1] < records*1000 {
			t.Errorf("partition %d: the consumer received %d bytes from the brokers, want at least %d from broker %d", p, bytes, records*1000, broker)
		}
	}

	topics, err := kadm.NewClient(m.client).ListTopics(within(t, 10*time.Second), topic)
	if err != nil {
		t.Fatal(err)
	}
	const leader, follower = true, false
	for _, c := range []struct {
		name   string
		leader bool
		change func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition)
	}{
		{"to the follower", leader, func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.IsolationLevel = 1 }},
		{"to the follower, at the end", leader, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = records }},
		{"beyond the end", leader, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = records + 1 }},
		{"with a newer epoch", leader, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch = 9 }},
		{"without a rack", leader, func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.Rack = "" }},
		{"from a rack without replica", leader, func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.Rack = "rack-9" }},
		{"all", follower, func(*kmsg.FetchRequest, *kmsg.FetchRequestTopicPartition) {}},
		{"read_committed", follower, func(r *kmsg.FetchRequest, _ *kmsg.FetchRequestTopicPartition) { r.IsolationLevel = 1 }},
		{"at the end", follower, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = records }},
		{"beyond the end", follower, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = records + 1 }},
		{"before the start", follower, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.FetchOffset = -1 }},
		{"with a newer epoch", follower, func(_ *kmsg.FetchRequest, p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch = 9 }},
	} {
		ask := func(partition int32, leads, follows int) string {
			req := kmsg.NewPtrFetchRequest()
			req.MaxBytes, req.SessionEpoch, req.Rack = 1<<20, -1, fmt.Sprint("rack-", follows)
			of := kmsg.NewFetchRequestTopic()
			of.Topic, of.TopicID = topic, topics[topic].ID
			one := kmsg.NewFetchRequestTopicPartition()
			one.Partition, one.PartitionMaxBytes = partition, 1<<20
			c.change(req, &one)
			of.Partitions = append(of.Partitions, one)
			req.Topics = append(req.Topics, of)
			to := follows
			if c.leader {
				to = leads
			}
			resp, err := m.client.Broker(to).Request(within(t, 10*time.Second), req)
			if err != nil {
				t.Fatalf("fetch %s from broker %d: %v", c.name, to, err)
			}
			p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			return fmt.Sprintf("error %s, high watermark %d, last stable offset %d, log start %d, aborted %v (nil: %v), to the follower: %v, has records: %v",
				errorOf(p.ErrorCode), p.HighWatermark, p.LastStableOffset, p.LogStartOffset, p.AbortedTransactions, p.AbortedTransactions == nil,
				p.PreferredReadReplica == int32(follows), len(p.RecordBatches) > 0)
		}
		// The followers may not know yet that the last records are committed.
		var kafka, our string
		same := upTo(5 * time.Second).Reaches(func() bool {
			if c.leader {
				kafka, our = ask(0, 1, ourBroker), ask(1, ourBroker, 1)
			} else {
				kafka, our = ask(1, ourBroker, 1), ask(0, 1, ourBroker)
			}
			return kafka == our
		})
		if !same {
			t.Errorf("fetch %s, leader: %v\nKafka: %s\nours:  %s", c.name, c.leader, kafka, our)
		}
	}
}

// nearestCommitted reads committed records from the follower on our broker and from one of Kafka. The
// second of three transactions is aborted.
func (m *mixed) nearestCommitted() {
	t := m.t
	t.Helper()
	const topic, records = "near-committed", 10
	assign(t, m.client, topic, []int32{1, ourBroker, 2}, []int32{ourBroker, 1, 2})
	producer := client(t, m.cluster.Addrs(), kgo.TransactionalID("near"))
	for n := range 3 {
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		produce(t, producer, topic, 2, records)
		if err := producer.EndTransaction(within(t, 30*time.Second), kgo.TransactionEndTry(n != 1)); err != nil {
			t.Fatal(err)
		}
	}
	var want []int64 // each transaction ends with a marker
	for i := range int64(records) {
		want = append(want, i)
	}
	for i := range int64(records) {
		want = append(want, 2*(records+1)+i)
	}
	for p, broker := range []int{ourBroker, 1} {
		s := readWithFranz(t, m.cluster, topic, fmt.Sprint("rack-", broker), []int32{int32(p)}, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		upTo(30*time.Second).Until(t, "the consumer has read the committed records", func() bool { return s.count() >= len(want) })
		if got := s.of(int32(p)); !slices.Equal(got, want) {
			t.Errorf("the consumer at the follower on broker %d got the offsets %d, want %d", broker, got, want)
		}
	}
}
