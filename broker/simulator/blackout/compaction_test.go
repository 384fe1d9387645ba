package blackout

import (
	"bytes"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Broker 1 compacts a record away, and then an unclean election takes its successors. The key must not vanish from that replica.
func TestFollowerRegainsCompactedRecords(t *testing.T) {
	for name, isInterrupted := range map[string]bool{"finished": false, "interrupted": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { loseSuccessorsOfCompactedRecord(t, isInterrupted) })
		})
	}
}

func loseSuccessorsOfCompactedRecord(t *testing.T, isInterrupted bool) {
	c := simulator.Start(t, simulator.Brokers(2), simulator.Property("log.cleaner.backoff.ms", "1000"))
	client := c.Client(kgo.DefaultProduceTopic(compactedTopic))
	simulator.CreateTopicWithReplicas(t, client, 2, compactedTopic, 1, map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "200", "unclean.leader.election.enable": "true",
	})
	write := func(value string) {
		t.Helper()
		if err := client.ProduceSync(t.Context(), kgo.KeyStringRecord("key", value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	hasFirst := func() bool {
		return bytes.Contains(simulator.LogOf(c.Nodes[0].Disk, partitionOf(compactedTopic)), []byte("first"))
	}
	write("first")
	c.StopBroker(2)
	for range 6 {
		write("later")
	}
	poll.Until(t, "compaction has removed the first record", func() bool { return !hasFirst() })
	c.StopBroker(1)
	if isInterrupted { // as after a crash just before the end of the compaction
		err := c.Nodes[0].Disk.Remove("/a/cleaner-offset-checkpoint")
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the stop itself may have interrupted it
			t.Fatal(err)
		}
	}
	c.StartBroker(2)
	poll.Until(t, "broker 2 leads", func() bool { return c.Nodes[1].Broker().Leads(partitionOf(compactedTopic)) })
	c.StartBroker(1)
	if !hasFirst() {
		t.Error("broker 1 is in sync, but lacks the only record of the key")
	}
}
