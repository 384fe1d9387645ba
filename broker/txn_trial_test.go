package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// txnTrial is a transaction during which a broker fails.
type txnTrial struct {
	brokers  int32
	how      string // that the transaction is to end
	victim   string // which broker fails
	fault    string
	version2 bool // of the transactions

	s       *simulator.Cluster
	client  *simulator.TxnClient
	checker *simulator.TxnClient // that asks those only that have not failed
	failed  *simulator.Node
	heal    func()                            // has the broker back
	epoch   int16                             // of the producer before
	from    map[protocol.TopicPartition]int64 // where partitions ended before the transaction
	to      map[protocol.TopicPartition]int64 // and where they do after it
	stable  map[protocol.TopicPartition]int64 // the last stable offsets that ended has seen
	told    string                            // how it has ended, as the client knows
	result  string                            // how it has ended
}

// The end of the transaction.
const (
	txnCommits  = "commit"
	txnAborts   = "abort"
	txnFenced   = "fenced"    // by a newcomer with the same id
	txnTimesOut = "timed out" // of a client that waits for too long
	txnDropped  = "gone"      // of a client that would commit, but is gone when a broker fails
)

// The broker that fails.
const (
	coordinates = "coordinator"
	leads       = "leader" // of a partition with records and of the group's, but not the coordinator
)

// The kind of failure.
const (
	killed    = "killed"
	unplugged = "power"  // is lost
	paused    = "paused" // until others have taken over, and everything is over: cut off from all
	cutOff    = "cut"    // the same, but clients reach it
)

const (
	txnCommitted = "committed"
	txnAborted   = "aborted"
)

const (
	txnPoll            = 100 * time.Millisecond
	txnTopicPartitions = 3 // of __transaction_state
	otherTopic         = "u"
)

func (x *txnTrial) properties() map[string]string {
	properties := map[string]string{
		"replica.lag.time.max.ms":                                     "3000",
		"replica.socket.timeout.ms":                                   "2000",
		"request.timeout.ms":                                          "5000",
		"controlled.shutdown.retry.backoff.ms":                        "500",
		"offsets.topic.num.partitions":                                fmt.Sprint(simulator.OffsetsPartitionCount),
		"transaction.state.log.num.partitions":                        fmt.Sprint(txnTopicPartitions),
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	}
	if x.fault == unplugged {
		properties["log.flush.interval.messages"] = "1" // acknowledged means synced
	}
	if x.brokers == 1 {
		properties["offsets.topic.replication.factor"] = "1"
		properties["transaction.state.log.replication.factor"] = "1"
		properties["transaction.state.log.min.isr"] = "1"
	} else {
		properties["min.insync.replicas"] = "2"
	}
	return properties
}

// run makes the broker fail after this many durable steps, and returns how many there were.
func (x *txnTrial) run(t *testing.T, steps int, logger *slog.Logger) (reached int) {
	s := x.begin(t, uint64(steps), logger)
	ok := x.prepare()
	if ok {
		reached, ok = x.fail(steps)
	}
	if ok && x.check() && x.find(&x.to) && x.endAgain() && x.continueAfterFault() {
		x.checkLogs()
	}
	s.Close()
	if len(s.Violations()) > 0 {
		t.Logf("after %d steps, the last of them %s", reached, s.Failpoint.Last())
	}
	s.Report()
	return reached
}

// begin creates the cluster.
func (x *txnTrial) begin(t *testing.T, seed uint64, logger *slog.Logger) *simulator.Cluster {
	s := simulator.New(t, simulator.Config{Brokers: int(x.brokers), Seed: seed, Logger: logger, Properties: x.properties()})
	s.StartNodes()
	x.s = s
	for p := range int32(simulator.MainPartitionCount) {
		s.Watched = append(s.Watched, simulator.MainPartition(p), protocol.TopicPartition{Topic: otherTopic, Partition: p})
	}
	s.Watched = append(s.Watched, simulator.OffsetsPartitions()...)
	s.Watched = append(s.Watched, simulator.Partitions(protocol.TransactionStateTopic, txnTopicPartitions)...)
	return s
}

// prepare creates all topics, and commits a first transaction.
func (x *txnTrial) prepare() bool {
	s := x.s
	if !s.Within(simulator.StartLimit, "all brokers run", func() bool {
		return !slices.ContainsFunc(s.Nodes, func(b *simulator.Node) bool { return b.Broker() == nil })
	}) {
		return false
	}
	x.client = simulator.NewTxnClient(s, "", "")
	c := x.client
	c.Version2 = x.version2
	for _, name := range []string{simulator.MainTopic, otherTopic} {
		if !s.Succeeded("create a topic", simulator.CreateSpreadTopic(c.Wire, name, x.brokers, nil)) {
			return false
		}
	}
	for _, kind := range []int8{simulator.GroupKey, simulator.TransactionKey} {
		if !s.Succeeded("look for a coordinator", c.Try("FindCoordinator", func() error {
			_, err := c.Wire.CoordinatorOf(1, kind, "any")
			return err
		})) {
			return false
		}
	}
	if !s.AwaitSettled() {
		return false
	}
	coordinator, leader := int32(1), min(2, x.brokers)
	c.ID = nameLedBy(s, protocol.TransactionStateTopic, txnTopicPartitions, coordinator)
	c.Group = nameLedBy(s, protocol.ConsumerOffsetsTopic, simulator.OffsetsPartitionCount, leader)
	x.failed = s.Nodes[coordinator-1]
	if x.victim == leads {
		x.failed = s.Nodes[leader-1]
	}
	x.checker = simulator.NewTxnClient(s, c.ID, c.Group)
	x.checker.Asks = x.failed.ID%x.brokers + 1
	return s.Succeeded("a transaction before", errors.Join(c.Init(), c.Fill("before", 1), c.End(true))) && x.ended() && x.find(&x.from) && s.AwaitSettled()
}

// nameLedBy returns a key whose partition the broker leads.
func nameLedBy(s *simulator.Cluster, topic string, partitions, broker int32) string {
	view := s.Nodes[0].Broker().Parts().View.Snapshot()
	for i := 0; ; i++ {
		name := fmt.Sprint("x", i)
		p, ok := view.Partition(protocol.TopicPartition{Topic: topic, Partition: coordinator.PartitionFor(name, partitions)})
		if ok && p.Leader == broker {
			return name
		}
		if i == 100 {
			s.T.Fatalf("broker %d leads no partition of %s", broker, topic)
		}
	}
}

// fail runs the transaction while the broker fails, and waits until all goroutines are done.
func (x *txnTrial) fail(steps int) (reached int, ok bool) {
	s, c := x.s, x.client
	x.heal, x.epoch = x.failed.Start, c.Epoch
	s.Failpoint.Arm(s.Watched, steps, x.fault == unplugged, func() {
		switch x.fault {
		case killed:
			x.failed.Kill()
		case unplugged:
			x.failed.PowerOff(s.Random(10))
		case paused:
			x.heal = s.Cut(s.AllLinks(x.failed, func(string) bool { return true })...)
		case cutOff:
			x.heal = s.Cut(s.AllLinks(x.failed, func(m string) bool { return m != simulator.ClientHost })...)
		}
	})
	c.Asks = x.failed.ID
	done := make(chan struct{})
	s.Go(func() {
		defer close(done)
		x.transact()
		c.Wire.Close()
	})
	select {
	case <-s.Failpoint.Caused:
	case <-done:
		time.Sleep(2 * time.Second) // for the markers, and what follows them
	}
	reached = s.Failpoint.TriggerNow()
	s.Note("%s: %s, after %d steps, the last of them %s", x.failed.Name(), x.fault, reached, s.Failpoint.Last())
	if x.brokers == 1 {
		x.heal()
	} else {
		s.Within(simulator.SessionTimeout+3*time.Second, "leaders elsewhere", func() bool {
			return s.EverywhereExcept(x.failed, func(p *cluster.Partition) bool { return p.Leader > 0 && p.Leader != x.failed.ID })
		})
	}
	<-done
	if x.version2 && x.how == txnDropped {
		time.Sleep(2 * time.Second) // the client has left, but the record that opens its transaction may just become durable
	}
	return reached, len(s.Violations()) == 0
}

// transact runs the client until it knows the result of its transaction.
func (x *txnTrial) transact() {
	c := x.client
	switch x.how {
	case txnTimesOut:
		c.Timeout = 10 * time.Second
	case txnDropped:
		c.Timeout, c.Retries = 15*time.Second, false
	}
	err := c.Init()
	if err == nil {
		err = c.Fill("this", 2)
	}
	if err == nil {
		switch x.how {
		case txnCommits, txnDropped:
			if err = c.End(true); err == nil {
				x.told = txnCommitted
			}
		case txnAborts:
			if err = c.End(false); err == nil {
				x.told = txnAborted
			}
		case txnFenced:
			newcomer := simulator.NewTxnClient(x.s, c.ID, c.Group)
			newcomer.Asks = c.Asks
			if err = newcomer.Init(); err == nil {
				x.told = txnAborted
			}
			newcomer.Wire.Close()
		case txnTimesOut:
			time.Sleep(c.Timeout + 3*time.Second)
			if err = c.End(true); err == nil {
				x.told = txnCommitted // it was faster than the new coordinator's look for those that are late
			}
		}
	}
	switch {
	case x.how == txnTimesOut && x.isAborted(err):
		x.told = txnAborted
	case x.how == txnDropped && errors.Is(err, simulator.ErrGone):
	case err != nil:
		x.s.Violation("the client was told: %v", err)
	}
	x.s.Note("the client knows: %q", x.told)
}

// isAborted reports whether the error of a commit says that the coordinator has aborted the
// transaction. A version 2 producer is not fenced by a timeout.
func (x *txnTrial) isAborted(err error) bool {
	return simulator.IsFenced(err) || x.version2 && x.how != txnFenced && errors.Is(err, kerr.InvalidTxnState)
}

// find records the end offsets of the partitions.
func (x *txnTrial) find(at *map[protocol.TopicPartition]int64) bool {
	*at = map[protocol.TopicPartition]int64{}
	for _, p := range simulator.TxnPartitions {
		end, _, err := x.checker.Ends(p)
		if !x.s.Succeeded("the end of "+p.String(), err) {
			return false
		}
		(*at)[p] = end
	}
	return true
}

// ended waits until no transaction is open, in the coordinator and in the partitions.
func (x *txnTrial) ended() bool {
	var state string
	var err error
	if !x.s.WithinEvery(txnPoll, 40*time.Second, "the coordinator has ended the transaction", func() bool {
		state, err = x.checker.Described()
		return err == nil && (state == "Empty" || strings.HasPrefix(state, "Complete"))
	}) {
		x.s.Violation("the state is %q (%v)", state, err)
		return false
	}
	x.stable = map[protocol.TopicPartition]int64{}
	for _, p := range simulator.TxnPartitions {
		var end, stable int64
		if !x.s.WithinEvery(txnPoll, 10*time.Second, p.String()+" has no open transaction", func() bool {
			end, stable, err = x.checker.Ends(p)
			return err == nil && end == stable
		}) {
			x.s.Violation("%v ends at %d, of which %d are stable (%v)", p, end, stable, err)
			return false
		}
		x.stable[p] = stable
	}
	return true
}

// check checks that the transaction has the same result everywhere, and the one that the client
// got.
func (x *txnTrial) check() bool {
	if !x.ended() {
		return false
	}
	x.result = txnAborted
	for i, p := range simulator.TxnPartitions {
		values, ok := x.read(p)
		if !ok {
			return false
		}
		if i == 0 && slices.Contains(values, "this") {
			x.result = txnCommitted
		}
		if want := x.expected(); !slices.Equal(values, want) {
			x.s.Violation("%v has %q for who reads what is committed, and should have %q", p, values, want)
		}
	}
	if x.told != "" && x.told != x.result {
		x.s.Violation("the client was told that the transaction is %s, and it is %s", x.told, x.result)
	}
	want := int64(1)
	if x.result == txnCommitted {
		want = 2
	}
	return x.offsetIs(want) && len(x.s.Violations()) == 0
}

func (x *txnTrial) expected() []string {
	want := []string{"before", "before"}
	if x.result == txnCommitted {
		want = append(want, "this", "this")
	}
	return want
}

func (x *txnTrial) read(p protocol.TopicPartition) (values []string, ok bool) {
	return values, x.s.WithinEvery(txnPoll, 10*time.Second, "read "+p.String(), func() bool {
		var err error
		values, err = x.checker.ReadCommitted(p, x.stable[p])
		return err == nil
	})
}

func (x *txnTrial) offsetIs(want int64) bool {
	var offset int64
	var err error
	ok := x.s.WithinEvery(txnPoll, 10*time.Second, "the group's offset is stable", func() bool {
		offset, err = x.checker.CommittedOffset()
		return err == nil
	})
	if !ok || offset != want {
		x.s.Violation("the group has committed %d (%v), and should have %d", offset, err, want)
	}
	return ok
}

// endAgain ends the transaction once more.
func (x *txnTrial) endAgain() bool {
	c := x.client
	c.Retries, c.Asks = true, x.checker.Asks
	if c.Epoch == x.epoch {
		return true // it has never heard that it has begun
	}
	err := c.End(x.how != txnAborts)
	switch {
	case x.result == txnCommitted || x.how == txnAborts:
		x.s.Succeeded("the client ends its transaction once more", err)
	case x.how == txnDropped && errors.Is(err, kerr.InvalidTxnState): // it had no partitions yet
	case !x.isAborted(err):
		x.s.Violation("after the abort of its transaction the client commits it once more, and is told: %v", err)
	}
	return len(x.s.Violations()) == 0
}

// continueAfterFault restarts the failed broker while the next transaction is open. This is one of the same
// producer if it was not fenced. The restart must change nothing.
func (x *txnTrial) continueAfterFault() bool {
	s, next := x.s, x.client
	if x.how != txnCommits && x.how != txnAborts {
		next = simulator.NewTxnClient(s, x.client.ID, x.client.Group)
		next.Asks, next.Version2 = x.checker.Asks, x.version2
		if !s.Succeeded("the next producer", next.Init()) {
			return false
		}
	}
	if !s.Succeeded("the next transaction", next.Fill("next", 3)) || x.brokers > 1 && !x.restore() {
		return false
	}
	if !s.Succeeded("the end of the next transaction", next.End(true)) || !x.ended() || !x.offsetIs(3) {
		return false
	}
	for _, p := range simulator.TxnPartitions {
		values, ok := x.read(p)
		if want := append(x.expected(), "next", "next"); ok && !slices.Equal(values, want) {
			s.Violation("%v has %q for who reads what is committed, and should have %q", p, values, want)
		}
	}
	return len(s.Violations()) == 0 && x.same(x.logs(s.Nodes[x.checker.Asks-1]))
}

// restore restarts the failed broker, which must change nothing.
func (x *txnTrial) restore() bool {
	s := x.s
	before := x.logs(s.Nodes[x.checker.Asks-1])
	x.heal()
	if !s.AwaitSettled() {
		return false
	}
	time.Sleep(3 * time.Second) // for what it still has to say
	return x.same(before)
}

// logs returns the logs of all partitions on a broker.
func (x *txnTrial) logs(b *simulator.Node) map[protocol.TopicPartition][]byte {
	all := map[protocol.TopicPartition][]byte{}
	for _, p := range x.s.Watched {
		all[p] = simulator.LogOf(b.Disk, p)
	}
	return all
}

// same checks that all brokers have the same logs.
func (x *txnTrial) same(want map[protocol.TopicPartition][]byte) bool {
	for _, b := range x.s.Nodes {
		if x.s.WithinEvery(txnPoll, 5*time.Second, b.Name()+" has what the others have", func() bool {
			return maps.EqualFunc(want, x.logs(b), bytes.Equal)
		}) {
			continue
		}
		for p, now := range x.logs(b) {
			if at, same := simulator.SameBatches(now, want[p]); !same {
				x.s.Violation("%v of %s differs from offset %d on", p, b.Name(), at)
			}
		}
		return false
	}
	return true
}

// checkLogs checks that all markers of the transaction have the same result, and that no marker of
// an earlier coordinator follows one of a later coordinator.
func (x *txnTrial) checkLogs() {
	for _, p := range simulator.TxnPartitions {
		newest := int32(-1)
		for log := simulator.LogOf(x.s.Nodes[0].Disk, p); len(log) > 0; {
			var b record.Batch
			var err error
			if b, log, err = record.Next(log); !x.s.Succeeded(p.String(), err) {
				return
			}
			m, ok, err := record.ParseMarker(b)
			if !b.IsControl() || !x.s.Succeeded("a marker of "+p.String(), err) || !ok {
				continue
			}
			if m.CoordinatorEpoch < newest {
				x.s.Violation("%v: the marker at offset %d is of coordinator epoch %d, behind one of %d", p, b.BaseOffset(), m.CoordinatorEpoch, newest)
			}
			newest = m.CoordinatorEpoch
			if at := b.BaseOffset(); at >= x.from[p] && at < x.to[p] && (m.Type == record.ControlCommit) != (x.result == txnCommitted) {
				x.s.Violation("%v: the marker at offset %d is of type %d, and the transaction is %s", p, at, m.Type, x.result)
			}
		}
	}
}
