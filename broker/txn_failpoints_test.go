package broker_test

import (
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// TestTransactionOutlivesCrashInBubble stops the only broker between two durable steps of a
// transaction, and starts it again. The steps of the producer and the coordinator are:
// InitProducerId, AddPartitionsToTxn, three batches, AddOffsetsToTxn, an offset, the decision, four
// markers, completion.
//
// With GRACCHUS_FAILPOINTS=all it stops after every number of steps, not only after some. With
// GRACCHUS_FAILPOINTS=7 it stops after 7, and shows the logs of the brokers.
func TestTransactionOutlivesCrashInBubble(t *testing.T) {
	trials := newTxnTrials(t)
	everyOne := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13}
	for _, c := range []struct {
		how           string
		killed, power []int
	}{
		{txnCommits, everyOne, []int{1, 7, 8, 10, 12}},
		{txnAborts, []int{2, 7, 8, 9, 12}, []int{0, 7, 9, 11}},
		{txnFenced, []int{6, 7, 8, 10, 12}, []int{4, 7, 8, 11}},
		{txnTimesOut, []int{3, 7, 8, 11, 12}, []int{5, 7, 8, 12}},
		{txnDropped, everyOne, []int{2, 6, 7, 8, 9}},
	} {
		trials.failAt(txnTrial{brokers: 1, how: c.how, victim: coordinates, fault: killed}, c.killed)
		trials.failAt(txnTrial{brokers: 1, how: c.how, victim: coordinates, fault: unplugged}, c.power)
	}
}

// TestTransactionOutlivesFailOverInBubble stops one of three brokers between two durable steps on
// any of them, of which there are three times as many. The others take over. When the next
// transaction is open, the failed broker starts again, which must change nothing. The environment
// variable is that of TestTransactionOutlivesCrashInBubble.
func TestTransactionOutlivesFailOverInBubble(t *testing.T) {
	trials := newTxnTrials(t)
	for _, c := range []struct {
		how, victim         string
		killed, paused, cut []int
	}{
		{txnCommits, coordinates, []int{22, 24}, []int{25}, []int{21}},
		{txnAborts, coordinates, []int{23}, []int{27}, []int{26}},
		{txnFenced, coordinates, []int{27}, []int{32}, []int{37}},
		{txnTimesOut, coordinates, []int{33}, []int{24}, []int{22}},
		{txnDropped, coordinates, []int{4}, []int{23}, []int{21, 24}},
		{txnCommits, leads, []int{10}, []int{20}, []int{31}},
		{txnAborts, leads, []int{25}, []int{30}, []int{34}},
		{txnFenced, leads, []int{28}, []int{26}, []int{12}},
		{txnTimesOut, leads, []int{19}, []int{29}, []int{36}},
		{txnDropped, leads, []int{31}, []int{34}, []int{25}},
	} {
		trials.failAt(txnTrial{brokers: 3, how: c.how, victim: c.victim, fault: killed}, c.killed)
		trials.failAt(txnTrial{brokers: 3, how: c.how, victim: c.victim, fault: paused}, c.paused)
		trials.failAt(txnTrial{brokers: 3, how: c.how, victim: c.victim, fault: cutOff}, c.cut)
	}
}

// TestTransactionOutlivesFaultsInVersion2InBubble is the two tests above with version 2 transactions.
// Each batch and the offset then add their partition, on any broker, and no other request does.
func TestTransactionOutlivesFaultsInVersion2InBubble(t *testing.T) {
	trials := newTxnTrials(t)
	for _, c := range []struct {
		how                        string
		alone, coordinator, leader []int // steps of one broker, and of three
	}{
		{txnCommits, []int{1, 2, 3, 8, 9, 10, 12, 14}, []int{5, 29}, []int{33}},
		{txnAborts, []int{9, 10}, []int{31}, []int{11}},
		{txnFenced, []int{10, 15}, []int{34}, nil},
		{txnTimesOut, []int{10}, nil, []int{30}},
		{txnDropped, []int{2, 9, 10}, []int{28}, nil},
	} {
		trials.failAt(txnTrial{version2: true, brokers: 1, how: c.how, victim: coordinates, fault: killed}, c.alone)
		trials.failAt(txnTrial{version2: true, brokers: 3, how: c.how, victim: coordinates, fault: cutOff}, c.coordinator)
		trials.failAt(txnTrial{version2: true, brokers: 3, how: c.how, victim: leads, fault: killed}, c.leader)
	}
}

// txnTrials runs the trials of a test. Under the race detector and with -short, it leaves out most (see race.Every).
type txnTrials struct {
	t       *testing.T
	chosen  string // by the environment
	every   int
	counted int
}

func newTxnTrials(t *testing.T) *txnTrials {
	trials := &txnTrials{t: t, chosen: os.Getenv("GRACCHUS_FAILPOINTS"), every: 1}
	if trials.chosen == "" {
		trials.every = race.Every(t)
	}
	return trials
}

// failAt stops a broker after the given numbers of steps, or those in the environment. It ends with
// the first number that is not reached.
func (trials *txnTrials) failAt(x txnTrial, usual []int) {
	t, chosen := trials.t, trials.chosen
	t.Helper()
	var some []int
	for _, steps := range usual {
		if trials.counted++; trials.counted%trials.every == 0 {
			some = append(some, steps)
		}
	}
	logger := slog.New(slog.DiscardHandler)
	switch n, err := strconv.Atoi(chosen); {
	case err == nil:
		some, logger = []int{n}, nil
	case chosen == "all":
		some = nil
		for n := range 100 {
			some = append(some, n)
		}
	case chosen != "":
		t.Fatalf("GRACCHUS_FAILPOINTS=%q, want a number of steps or all", chosen)
	}
	t.Run(x.how+"/"+x.victim+"/"+x.fault, func(t *testing.T) {
		t.Parallel()
		for _, steps := range some {
			more := true
			t.Run(fmt.Sprint(steps), func(t *testing.T) {
				logger := logger
				if logger == nil {
					logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
				}
				synctest.Test(t, func(t *testing.T) {
					trial := x
					more = trial.run(t, steps, logger) == steps
				})
			})
			if !more {
				break
			}
		}
	})
}

// A delayed batch that arrives after the marker of its transaction must not begin another
// transaction, because nothing would end it (KIP-890).
func TestLateBatchInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := txnTrial{brokers: 1, how: txnAborts, victim: coordinates, fault: killed}
		s := x.begin(t, 1, slog.New(slog.DiscardHandler))
		const machine = "late"
		late, p := simulator.NewWire(s.Net.Process(machine)), simulator.TxnPartitions[0]
		if x.prepare() && s.Succeeded("open a connection", late.Open(1)) && s.Succeeded("begin", x.client.AddPartitions()) {
			c := x.client
			mend := s.Cut([2]string{machine, simulator.BrokerHost(1)})
			req := c.Records(p, "late")
			req.SetVersion(simulator.ProduceVersion)
			s.Succeeded("send a batch", late.Send(req))
			s.Succeeded("write another", c.Produce(simulator.TxnPartitions[1], "in time"))
			s.Succeeded("abort", c.End(false))
			if x.ended() {
				mend()
				resp := kmsg.NewPtrProduceResponse()
				resp.SetVersion(simulator.ProduceVersion)
				if err := late.Receive(resp, 10*time.Second); err != nil || resp.Topics[0].Partitions[0].ErrorCode != kerr.InvalidTxnState.Code {
					t.Errorf("the late batch got the response %+v, error %v; want InvalidTxnState", resp.Topics, err)
				}
				x.ended()
			}
		}
		late.Close()
		s.Close()
		s.Report()
	})
}
