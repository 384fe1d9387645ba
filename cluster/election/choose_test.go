package election

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// TestScenarios replays testdata. Each case is one call of Choose, and its command is the name of the event.
//
//	replicas=(…) leader=N epoch=N isr=(…) elr=(…) [recovering] [after-unclean]    the assignment and the state
//	live=(…)                       the online replicas; all by default
//	stopping=(…) evicted=(…) failed=(…) uninterrupted=(…) refusing=(…)    see Replica; failed are registered, but not online
//	demoted=(…) unreachable=(…) down=(…) broken=(A,B)    each of these states includes those before it; a link
//	min=N [unclean]                the topic's settings; min.insync.replicas is 1 by default
//	[unconfirmed] [waiting]        the status of the leader
//	departed=(BROKER,EPOCH,…)      the departures; the result shows them if this argument is there, even if it is empty
//	kafka=(…)                      these brokers may fetch while they stop
//	recovery=LIMIT                 the Recovery of the state
//	earlier-unclean=N              that field of the state
//	leaves=(…) proposal=(…)        the fields of the event
//
// The command "gap" is FindGap for the leader. With the argument "gap", the result of an unclean election or a comparison shows the gap
// of its leader. The command "lacks" is LacksCommitted for the logs 1 and 2.
//
// Each input line is the log of a replica that has responded. The limit of a wait is five minutes.
//
//	BROKER: END [epochs=EPOCH@OFFSET,…] [committed=N] [waited=DURATION] [rebooted|short|missing|outdated] [after-reboot] [future-epoch]
//	        [limit=N|limit=none] [durable]
//
// The line with "objection" in place of a broker is Partition.Objection.
// Without epochs, all records are of epoch 0. "epochs=" is a log of Kafka, which does not tell them.
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			p := partitionOf(t, d)
			if d.Cmd == "gap" {
				return describeGap(FindGap(p, p.State.Leader))
			}
			if d.Cmd == "lacks" {
				if from, lacks := LacksCommitted(p.Logs[1], p.Logs[2]); lacks {
					return fmt.Sprint("from ", from)
				}
				return "nothing"
			}
			before := fmt.Sprint(p.State, p.Replicas)
			decision := Choose(p, eventOf(t, d))
			described := describe(decision)
			if d.HasArg("departed") && decision.Decided {
				described += describeDepartures(decision.State.Departures)
			}
			if d.HasArg("gap") && d.Cmd == "doubt" {
				described += "\n" + describeGap(FindGap(p, decision.State.Leader))
				described += fmt.Sprint("\nthe leader knows it: ", KnowsGap(p, decision.State.Leader))
			} else if d.HasArg("gap") {
				described += "\n" + describeGap(gapAfterUnclean(p, decision.State))
			}
			clear(decision.State.Departures)
			clear(decision.State.ISR)
			clear(decision.State.ELR)
			if after := fmt.Sprint(p.State, p.Replicas); after != before {
				t.Errorf("%s: the partition has changed from %s to %s, or shares memory with the decision", d.Pos, before, after)
			}
			return described
		})
	})
}

func eventOf(t *testing.T, d *datadriven.TestData) Event {
	for kind := Created; kind <= LinksBroken; kind++ {
		if kind.String() == d.Cmd {
			return Event{Kind: kind, Leaves: listed(t, d, "leaves"), ISR: ids(t, d, "proposal")}
		}
	}
	d.Fatalf(t, "there is no such event")
	return Event{}
}

func partitionOf(t *testing.T, d *datadriven.TestData) Partition {
	p := Partition{
		State:    zkmeta.PartitionState{Leader: zkmeta.NoLeader, ISR: ids(t, d, "isr"), ELR: ids(t, d, "elr"), Recovering: d.HasArg("recovering")},
		Replicas: ids(t, d, "replicas"), MinInSync: 1, Unclean: d.HasArg("unclean"), WaitLimit: 5 * time.Minute,
	}
	p.State.AfterUnclean = d.HasArg("after-unclean")
	d.MaybeScanArgs(t, "leader", &p.State.Leader)
	d.MaybeScanArgs(t, "epoch", &p.State.LeaderEpoch)
	d.MaybeScanArgs(t, "earlier-unclean", &p.State.EarlierUnclean)
	d.MaybeScanArgs(t, "min", &p.MinInSync)
	for pair := range slices.Chunk(ids(t, d, "departed"), 2) {
		p.State.Departures = append(p.State.Departures, zkmeta.Departure{Broker: pair[0], LeaderEpoch: pair[1]})
	}
	if d.HasArg("recovery") {
		p.State.Recovery = &zkmeta.Recovery{}
		d.ScanArgs(t, "recovery", &p.State.Recovery.Limit)
	}
	if d.HasArg("unconfirmed") {
		p.LeaderStatus = LeaderUnconfirmed
	}
	if d.HasArg("waiting") {
		p.LeaderStatus = LeaderWaiting
	}
	live := listed(t, d, "live")
	if !d.HasArg("live") {
		live = listed(t, d, "replicas")
	}
	p.Links = cluster.Links{Broken: map[cluster.Link]bool{}, Faulty: map[int32]bool{}}
	if ends := ids(t, d, "broken"); len(ends) == 2 {
		p.Links.Broken[cluster.LinkBetween(ends[0], ends[1])] = true
	}
	for _, id := range slices.Concat(ids(t, d, "unreachable"), ids(t, d, "down")) {
		p.Links.Faulty[id] = true
	}
	p.Replica = func(id int32) Replica {
		is := func(name string) bool { return listed(t, d, name)(id) }
		unreachable := is("unreachable") || is("down")
		return Replica{
			Demoted: is("demoted") || unreachable, Unreachable: unreachable, Down: is("down"),
			Registered: live(id) || is("failed"), Online: live(id), Stopping: is("stopping"), Evicted: is("evicted"),
			Uninterrupted: is("uninterrupted"), RefusesLogQuery: is("refusing"), StopsFetching: is("stopping") && !is("kafka"),
		}
	}
	for line := range strings.Lines(d.Input) {
		if p.Logs == nil {
			p.Logs = map[int32]logend.Log{}
		}
		broker, log, _ := strings.Cut(line, ":")
		if broker == "objection" {
			p.Objection = logOf(t, strings.Fields(log))
			continue
		}
		p.Logs[int32(number(t, broker))] = logOf(t, strings.Fields(log))
	}
	return p
}

func logOf(t *testing.T, words []string) logend.Log {
	log := logend.Log{End: logend.End{Epoch: logend.UnknownEpoch, Offset: number(t, words[0])}}
	epochs := ""
	if log.End.Offset > 0 {
		epochs = "0@0"
	}
	doubts := map[string]replicastatus.Doubt{
		"rebooted": replicastatus.Rebooted, "short": replicastatus.Short, "missing": replicastatus.Missing, "outdated": replicastatus.Outdated,
	}
	for _, word := range words[1:] {
		name, value, _ := strings.Cut(word, "=")
		var err error
		switch {
		case name == "epochs":
			epochs = value
		case name == "committed":
			log.Committed = number(t, value)
		case name == "waited":
			log.Waited, err = time.ParseDuration(value)
		case word == "limit=none":
			log.Limit = replicastatus.NoLimit
		case name == "limit":
			log.Limit = number(t, value)
		case name == "durable":
			log.WasDurable = true
		case name == "after-reboot":
			log.AfterReboot = true
		case name == "future-epoch":
			log.HasFutureEpoch = true
		case doubts[name] != replicastatus.NoDoubt:
			log.Doubt = doubts[name]
		default:
			t.Fatalf("a log has no %q", word)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for start := range strings.FieldsFuncSeq(epochs, func(r rune) bool { return r == ',' }) {
		epoch, offset, _ := strings.Cut(start, "@")
		log.End.Epoch = int32(number(t, epoch))
		log.Epochs = append(log.Epochs, logend.EpochStart{Epoch: log.End.Epoch, Offset: number(t, offset)})
	}
	return log
}

func describe(d Decision) string {
	switch {
	case d.NeedsLogs:
		return "needs the logs"
	case d.Limited:
		return fmt.Sprintf("waits for %s, at most %v", text.Join(d.Absent, ","), d.Remaining)
	case !d.Decided && len(d.Absent) > 0:
		return "waits for " + text.Join(d.Absent, ",")
	case !d.Decided:
		return "no change"
	}
	out := fmt.Sprintf("leader=%d epoch=%d isr=%s", d.State.Leader, d.State.LeaderEpoch, text.Join(d.State.ISR, ","))
	if len(d.State.ELR) > 0 {
		out += " elr=" + text.Join(d.State.ELR, ",")
	}
	if d.State.Recovering {
		out += " recovering"
	}
	if d.State.AfterUnclean {
		out += " after-unclean"
	}
	if d.State.EarlierUnclean > 0 {
		out += fmt.Sprint(" earlier-unclean=", d.State.EarlierUnclean)
	}
	if d.Confirmed {
		out += ", confirmed"
	}
	if len(d.Absent) > 0 {
		out += ", gives up " + text.Join(d.Absent, ",")
	}
	return out
}

func describeDepartures(all []zkmeta.Departure) (out string) {
	for _, d := range all {
		out += fmt.Sprintf(", %d left before epoch %d", d.Broker, d.LeaderEpoch)
	}
	return out
}

// gapAfterUnclean returns the gap that the leader finds. It knows only the new state and its own log.
func gapAfterUnclean(before Partition, next zkmeta.PartitionState) Gap {
	own := map[int32]logend.Log{next.Leader: before.Logs[next.Leader]}
	return FindGap(Partition{State: next, Replicas: before.Replicas, Logs: own}, next.Leader)
}

func describeGap(g Gap) string {
	if !g.Exists() {
		return "no gap"
	}
	return fmt.Sprintf("gap from %d to %d, %d certainly lost, %s", g.From, g.To, g.Committed-g.From, g.Cause)
}

// ids reads a list of brokers, "name=(1,2,3)" or "name=1". It returns nil if the argument is missing.
func ids(t *testing.T, d *datadriven.TestData, name string) (all []int32) {
	arg, _ := d.Arg(name)
	for _, value := range arg.Vals {
		if value != "" {
			all = append(all, int32(number(t, value)))
		}
	}
	return all
}

func listed(t *testing.T, d *datadriven.TestData, name string) func(int32) bool {
	all := ids(t, d, name)
	return func(id int32) bool { return slices.Contains(all, id) }
}

func number(t *testing.T, word string) int64 {
	n, err := strconv.ParseInt(word, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
