package cluster

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// abortLogger notices when franz-go aborts a transaction that it considers empty. EndTransaction returns
// no error then, even for a commit.
type abortLogger struct{ aborted atomic.Bool }

func (*abortLogger) Level() kgo.LogLevel { return kgo.LogLevelInfo }

func (l *abortLogger) Log(_ kgo.LogLevel, message string, _ ...any) {
	if strings.HasPrefix(message, "nothing was confirmed as added to this transaction") {
		l.aborted.Store(true)
	}
}

// TestFranzAbortsWhatOnlyKafkaHasAcknowledged shows a bug of franz-go that docs/design/transactions.md warns of. In version 2,
// the client counts only Produce responses from version 12 on. If a later client commits here, remove abortLogger.
func TestFranzAbortsWhatOnlyKafkaHasAcknowledged(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterOptions{Session: steadySession})
	admin := client(t, c.Addrs(), forgetsBrokers)
	createOn(t, admin, transactionsTopic, 1, 1, 2)
	createOn(t, admin, "ours", 1, 2)
	createOn(t, admin, "older", 1, 3)
	var logger abortLogger
	p := newTransactor(t, c, "franz", kgo.WithLogger(&logger))
	p.must(p.write("ours", "before"), p.end(kgo.TryCommit))
	awaitState(t, admin, "franz", "CompleteCommit in epoch 1")
	if logger.aborted.Load() {
		t.Fatal("the logger reports an abort after a commit")
	}
	older := c.Member(3)
	older.Terminate(time.Minute)
	older.Replace()
	older.Start()

	// This request stands for a leader that adds the partition, and then loses it to Kafka before it can respond.
	id, epoch, err := p.client.ProducerID(t.Context())
	p.must(err)
	add := kmsg.AddPartitionsToTxnRequest{
		TransactionalID: "franz", ProducerID: id, ProducerEpoch: epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "older", Partitions: []int32{0}}},
	}
	added, err := add.RequestWith(within(t, time.Minute), admin)
	p.must(err)
	p.must(kerr.ErrorForCode(added.Topics[0].Partitions[0].ErrorCode))

	p.must(p.write("older", "lost"), p.end(kgo.TryCommit))
	if !logger.aborted.Load() {
		t.Fatal("the client has not logged that it aborts the transaction")
	}
	awaitState(t, admin, "franz", "CompleteAbort in epoch 2")
}
