package broker_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// lossyTxns is a cluster with one transactional producer, which writes to the topics t and u, and commits offsets.
type lossyTxns struct {
	*simulator.Cluster
	t      *testing.T
	client *simulator.TxnClient
}

// durability has the setting gracchus.durable of the brokers, which the internal topics follow, and that of the topics t and u.
type durability struct{ brokers, t, u bool }

var (
	allDurable  = durability{brokers: true, t: true, u: true}
	allButT     = durability{brokers: true, u: true}
	onlyTAndU   = durability{t: true, u: true}
	noneDurable = durability{}
)

// withLossyTxns runs a test for both versions of transactions, on one broker and on three.
func withLossyTxns(t *testing.T, durable durability, test func(*lossyTxns)) {
	for _, brokers := range []int{1, 3} {
		for _, version := range []int{1, 2} {
			t.Run(fmt.Sprintf("brokers=%d,version=%d", brokers, version), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(startLossyTxns(t, brokers, version, durable)) })
			})
		}
	}
}

func startLossyTxns(t *testing.T, brokers, version int, durable durability) *lossyTxns {
	c := simulator.Start(t, simulator.Brokers(brokers), simulator.Property("transaction.state.log.num.partitions", "1"),
		simulator.Property("gracchus.durable", fmt.Sprint(durable.brokers)))
	x := &lossyTxns{Cluster: c, t: t, client: simulator.NewTxnClient(c, "till", "readers")}
	x.client.Version2 = version == 2
	for topic, isDurable := range map[string]bool{"t": durable.t, "u": durable.u} {
		config := map[string]string{"gracchus.durable": fmt.Sprint(isDurable)}
		if isDurable && version == 1 { // the two settings do the same
			config = map[string]string{"gracchus.durable": "false", "flush.messages": "1"}
		}
		x.must(simulator.CreateSpreadTopic(x.client.Wire, topic, int32(brokers), config))
	}
	x.must(x.client.Init())
	x.transact("first", 1, true)
	x.sync()
	return x
}

func (x *lossyTxns) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// transact runs a transaction, and waits for its markers.
func (x *lossyTxns) transact(value string, offset int64, commit bool) {
	x.t.Helper()
	x.must(x.client.Fill(value, offset))
	x.must(x.client.End(commit))
	poll.Until(x.t, "the transaction is complete", func() bool {
		state, _ := x.client.Described()
		return strings.HasPrefix(state, "Complete")
	})
	time.Sleep(10 * time.Millisecond) // so that two transactions have different times
}

// sync writes the logs of these topics to the disks, or all logs.
func (x *lossyTxns) sync(topics ...string) {
	for _, n := range x.Nodes {
		for tp, log := range n.Broker().Parts().Store.Logs() {
			if len(topics) == 0 || slices.Contains(topics, tp.Topic) {
				x.must(log.Flusher.Sync(log.EndOffset()))
			}
		}
	}
}

func (x *lossyTxns) losePower() {
	for _, n := range x.Nodes {
		n.PowerOff(rand.New(vfstest.KeepsNothing{}))
	}
	for _, n := range x.Nodes {
		n.Start()
	}
	poll.Within(2*time.Minute).Until(x.t, "the brokers run", func() bool {
		return !slices.ContainsFunc(x.Nodes, func(n *simulator.Node) bool { return n.Broker() == nil })
	})
}

// expect waits until no transaction is open in a partition, and compares what read_committed shows. Each transaction has two records.
func (x *lossyTxns) expect(tp protocol.TopicPartition, want ...string) {
	x.t.Helper()
	var got []string
	poll.Within(50*time.Second).Every(100*time.Millisecond).UntilNil(x.t, "nothing holds back the consumers of "+tp.String(), func() error {
		end, _, err := x.client.Ends(tp)
		if err == nil {
			got, err = x.client.ReadCommitted(tp, end)
		}
		return err
	})
	if got = slices.Compact(got); !slices.Equal(got, want) {
		x.t.Errorf("%v has %q, want %q", tp, got, want)
	}
}

func (x *lossyTxns) expectEverywhere(offset int64, want ...string) {
	x.t.Helper()
	for _, tp := range simulator.TxnPartitions {
		x.expect(tp, want...)
	}
	var got int64
	poll.Within(50*time.Second).Every(100*time.Millisecond).UntilNil(x.t, "the offset is stable", func() (err error) {
		got, err = x.client.CommittedOffset()
		return err
	})
	if got != offset {
		x.t.Errorf("the group's offset is %d, want %d", got, offset)
	}
}

// reportedIn returns the topics for which the transactional id is reported.
func (x *lossyTxns) reportedIn() (topics []string) {
	losses, err := x.Nodes[0].Broker().Parts().Losses.List(x.t.Context())
	x.must(err)
	for _, loss := range losses {
		if loss.Kind == replicastatus.LostTransactionPart && loss.TransactionalID == x.client.ID {
			topics = append(topics, loss.Topic)
		}
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (x *lossyTxns) expectReports(topics ...string) {
	x.t.Helper()
	if got := x.reportedIn(); !slices.Equal(got, topics) {
		x.t.Errorf("the transaction is reported in %q, want %q", got, topics)
	}
}

// expectAbortReport checks that a report leads to the records that a leader has aborted.
func (x *lossyTxns) expectAbortReport(tp protocol.TopicPartition, first int64) {
	x.t.Helper()
	losses, err := x.Nodes[0].Broker().Parts().Losses.List(x.t.Context())
	x.must(err)
	if !slices.ContainsFunc(losses, func(l replicastatus.Loss) bool {
		return l.Topic == tp.Topic && l.Partition == tp.Partition && l.From == first && strings.Contains(l.Detail, "still in the log, but aborted")
	}) {
		x.t.Errorf("no report has the aborted records of %v from offset %d on: %+v", tp, first, losses)
	}
}

// abortable returns the error with which a producer is told to abort.
func (x *lossyTxns) abortable() error {
	if x.client.Version2 {
		return kerr.TransactionAbortable
	}
	return kerr.UnknownProducerID
}

func (x *lossyTxns) expectError(got, want error) {
	x.t.Helper()
	if !errors.Is(got, want) {
		x.t.Fatalf("got %v, want %v", got, want)
	}
}

func (x *lossyTxns) awaitSettledGaps() {
	x.t.Helper()
	poll.Within(time.Minute).Until(x.t, "all gaps are settled", func() bool {
		for _, n := range x.Nodes {
			for tp, log := range n.Broker().Parts().Store.Logs() {
				if p, found := n.Broker().Parts().View.Snapshot().Partition(tp); !found || p.Leader < 0 || log.Producers.HasUnsettledGap() {
					return false
				}
			}
		}
		return true
	})
}

var (
	ordinaryPartition = simulator.TxnPartitions[0]
	durablePartition  = simulator.TxnPartitions[2]
)

func TestLostAbortMarker(t *testing.T) {
	withLossyTxns(t, allButT, func(x *lossyTxns) {
		x.must(x.client.Fill("aborted", 2))
		x.sync()
		x.must(x.client.End(false))
		x.expectEverywhere(1, "first")
		x.losePower()
		x.awaitSettledGaps()
		x.transact("next", 3, true)
		x.expectEverywhere(3, "first", "next")
	})
}

// Only version 2 proves to which transaction the records belong. In version 1, they could be those of the aborted one.
func TestLostCommitMarker(t *testing.T) {
	withLossyTxns(t, allButT, func(x *lossyTxns) {
		x.transact("aborted", 9, false)
		first, _, err := x.client.Ends(ordinaryPartition)
		x.must(err)
		x.must(x.client.Fill("committed", 2))
		x.sync()
		x.must(x.client.End(true))
		x.expectEverywhere(2, "first", "committed")
		x.losePower()
		x.awaitSettledGaps()
		x.expect(durablePartition, "first", "committed")
		if x.client.Version2 {
			x.expect(ordinaryPartition, "first", "committed")
		} else {
			x.expect(ordinaryPartition, "first")
			x.expectAbortReport(ordinaryPartition, first)
		}
		x.expectReports("t")
	})
}

func TestCommittedTransactionLostInOnePartition(t *testing.T) {
	withLossyTxns(t, allButT, func(x *lossyTxns) {
		x.transact("lost", 2, true)
		x.transact("aborted", 3, false)
		x.losePower()
		x.awaitSettledGaps()
		x.expect(ordinaryPartition, "first")
		x.expect(durablePartition, "first", "lost")
		x.expectReports("t")
		x.transact("next", 4, true) // in version 1, it skips sequence numbers
		x.expect(ordinaryPartition, "first", "next")
	})
}

func TestOpenTransactionThatLostRecordsCannotCommit(t *testing.T) {
	withLossyTxns(t, allButT, func(x *lossyTxns) {
		x.must(x.client.Fill("broken", 2))
		x.losePower()
		x.awaitSettledGaps()
		x.losePower() // what the coordinator has learnt must survive
		x.expectError(x.client.End(true), x.abortable())
		x.must(x.client.End(false))
		x.awaitSettledGaps()
		x.transact("next", 3, true)
		x.expectEverywhere(3, "first", "next")
		x.expectReports("t")
	})
}

// The partitions keep 20 transactions and an open one, and the coordinator loses them.
func TestTransactionLogLosesItsTail(t *testing.T) {
	if testing.Short() {
		t.Skip("starts eight clusters")
	}
	for _, survives := range []bool{false, true} {
		t.Run(fmt.Sprint("survives=", survives), func(t *testing.T) {
			withLossyTxns(t, noneDurable, func(x *lossyTxns) {
				for range 20 {
					x.transact("kept", 2, true)
				}
				x.must(x.client.Fill("orphan", 3))
				x.sync("t", "u", protocol.ConsumerOffsetsTopic)
				x.losePower()
				x.expectEverywhere(2, "first", "kept")
				if survives {
					x.expectError(x.client.End(true), kerr.InvalidProducerEpoch)
					x.expectError(x.client.Fill("refused", 4), x.abortable())
					x.must(x.client.End(false))
				}
				if !survives || !x.client.Version2 {
					x.must(x.client.Init())
				}
				x.awaitSettledGaps()
				x.transact("next", 5, true)
				x.expectEverywhere(5, "first", "kept", "next")
				if reported := x.reportedIn(); !slices.Contains(reported, protocol.TransactionStateTopic) {
					x.t.Errorf("the transaction is reported in %q", reported)
				}
			})
		})
	}
}

// The partitions get no gap. Only the periodic check of the leaders can then end the transaction that the transaction log loses.
func TestOrphanInPartitionWithoutGap(t *testing.T) {
	withLossyTxns(t, onlyTAndU, func(x *lossyTxns) {
		x.must(x.client.Fill("orphan", 2))
		x.losePower()
		x.expectEverywhere(1, "first")
		x.expectReports(protocol.TransactionStateTopic, "t", "u")
		log, _ := x.Nodes[0].Broker().Parts().Store.Log(ordinaryPartition)
		if gap, _ := log.Producers.Transactional(); gap.To > 0 {
			x.t.Errorf("the partition has the gap %+v", gap)
		}
	})
}

func TestDurableTopicsKeepTransactionsWhole(t *testing.T) {
	withLossyTxns(t, allDurable, func(x *lossyTxns) {
		x.transact("complete", 2, true)
		x.losePower()
		x.expectEverywhere(2, "first", "complete")

		x.must(x.client.Fill("decided", 3))
		x.must(x.client.End(true))
		x.losePower()
		x.expectEverywhere(3, "first", "complete", "decided")

		x.must(x.client.Fill("open", 4))
		x.losePower()
		x.must(x.client.End(true))
		x.expectEverywhere(4, "first", "complete", "decided", "open")
		x.expectReports()
	})
}

// A replica that has missed the end of one transaction, and all of the next, is elected.
func TestUncleanElectionEndsTransactions(t *testing.T) {
	for _, version := range []int{1, 2} {
		for _, commit := range []bool{false, true} {
			t.Run(fmt.Sprintf("version=%d,commit=%v", version, commit), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := simulator.Start(t, simulator.Brokers(3), simulator.Property("transaction.state.log.min.isr", "1"))
					x := &lossyTxns{Cluster: c, t: t, client: simulator.NewTxnClient(c, "till", "readers")}
					x.client.Version2 = version == 2
					unclean := map[string]string{"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}
					x.must(simulator.CreateAssignedTopic(x.client.Wire, "t", [][]int32{{2, 3}, {1, 2}}, unclean))
					x.must(simulator.CreateAssignedTopic(x.client.Wire, "u", [][]int32{{1}, {1}, {1}}, nil))
					x.must(x.client.Init())
					x.must(x.client.Fill("ended", 1))
					c.StopBroker(3)
					x.must(x.client.End(commit))
					x.transact("missed", 2, true)
					c.StopBroker(2)
					c.StartBroker(3)
					x.client.Asks = 1
					want := []string{"next"}
					if commit {
						want = []string{"ended", "next"}
					}
					x.expect(ordinaryPartition, want[:len(want)-1]...)
					c.StartBroker(2)
					x.awaitSettledGaps()
					x.transact("next", 3, true)
					x.expect(ordinaryPartition, want...)
					x.expectReports("t")
				})
			})
		}
	}
}

func TestFranzGoSurvivesLostTransactionLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startLossyTxns(t, 1, 2, noneDurable)
		producer := x.Client(kgo.TransactionalID("franz"), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		transact := func(value string) error {
			x.must(producer.BeginTransaction())
			if err := producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
				x.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
				return err
			}
			return producer.EndTransaction(t.Context(), kgo.TryCommit)
		}
		x.must(transact("kept"))
		x.sync()
		for range 200 {
			x.must(transact("kept"))
		}
		x.expect(ordinaryPartition, "first", "kept")
		x.sync("t")
		x.losePower()
		x.expectError(transact("refused"), kerr.TransactionAbortable)
		x.must(transact("next"))
		x.expect(ordinaryPartition, "first", "kept", "next")
	})
}

func TestTransactionsSyncNothingIfNothingIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startLossyTxns(t, 1, 1, noneDurable)
		var syncs atomic.Int64
		x.Nodes[0].BeforeCall = func(_ *vfstest.Mem, call vfstest.Call) {
			hasRecords := strings.HasSuffix(call.Name, ".log") || strings.HasSuffix(call.Name, journal.FileName)
			if call.Op == vfstest.OpSync && hasRecords {
				syncs.Add(1)
			}
		}
		x.StopBroker(1)
		x.StartBroker(1)
		x.transact("warm-up", 2, true)
		syncs.Store(0)
		x.must(x.client.Init())
		for range 20 {
			x.transact("counted", 3, true)
		}
		if n := syncs.Load(); n > 0 {
			t.Errorf("the transactions have caused %d syncs", n)
		}
	})
}
