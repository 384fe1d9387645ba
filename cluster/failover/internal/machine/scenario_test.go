package machine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestScenarios replays testdata. "cluster N" starts a new cluster whose controller is broker 1; with rack=N, so many
// successive brokers share a rack. "run D" applies the lines of its input, lets time pass, and prints what the brokers do;
// "quiet" leaves out the votes. "peers B" prints whom a broker probes. "doubts B" prints the brokers that it has in doubt,
// and those for which a new round of probes would wait. The lines are:
//
//	start B | kafka B          a broker starts, with or without the feature
//	kill B | expire B          its process or its session ends
//	pause B | resume B         its process stops, or continues
//	cut A B...                 the links between A and each B are silent
//	drop A B | close A B       only A's probes to B get no response, or their connections are closed
//	block A B                  A cannot connect to B
//	zk-silent B... | zk-down B... | zk-expiring B...
//	needed B...                partitions need these brokers
//	stall A B...               each B leaves a request of A without a response
//	reject A B...              a new connection from A to each B fails
//	mend                       all links work
//	timeout MS
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			var w *world
			var out strings.Builder
			var began Time
			var quiet bool
			note := func(format string, args ...any) {
				line := fmt.Sprintf(format, args...)
				if !quiet || !strings.Contains(line, " against ") {
					fmt.Fprintf(&out, "%.1f %s\n", (w.now - began).Seconds(), line)
				}
			}
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				out.Reset()
				quiet = d.HasArg("quiet")
				if d.Cmd == "peers" {
					return w.nodes[w.number(d.CmdArgs[0].Key)-1].describePeers()
				}
				if d.Cmd == "doubts" {
					return w.nodes[w.number(d.CmdArgs[0].Key)-1].describeDoubts()
				}
				if d.Cmd == "cluster" {
					w = newWorld(t, note)
					d.MaybeScanArgs(t, "rack", &w.rackSize)
					for id := range w.number(d.CmdArgs[0].Key) {
						w.start(id+1, false)
					}
					w.run(time.Second)
					return fmt.Sprint(len(w.truth().Members), " members")
				}
				for line := range strings.Lines(d.Input) {
					w.apply(strings.Fields(line))
				}
				length, err := time.ParseDuration(d.CmdArgs[0].Key)
				w.must(err)
				began = w.now
				w.run(length)
				for _, n := range w.nodes {
					if !n.dead && !n.paused && n.State() == Serving && n.ConfirmedUntil() < w.now {
						note("%d is unconfirmed", n.id)
					}
				}
				return out.String()
			})
		})
	})
}

func (n *node) describePeers() string {
	var ids []int32
	for id := range n.DueByPeer() {
		ids = append(ids, id.Broker)
	}
	slices.Sort(ids)
	return fmt.Sprint(ids, " every ", n.Interval())
}

func (n *node) describeDoubts() string {
	began := n.w.now + time.Millisecond // after the latest probes
	pending, _ := n.Round(began, began)
	var awaited []int32
	for _, id := range pending {
		awaited = append(awaited, id.Broker)
	}
	slices.Sort(awaited)
	return fmt.Sprintf("in doubt: %v, a round waits for: %v", n.InDoubt(began), awaited)
}

func (w *world) number(text string) int32 {
	n, err := strconv.Atoi(text)
	w.must(err)
	return int32(n)
}

func (w *world) apply(words []string) {
	if words[0] == "mend" {
		clear(w.links)
		for _, n := range w.nodes {
			n.zooKeeper = ZooKeeperState{}
		}
	}
	for _, word := range words[1:] {
		first, id := w.number(words[1]), w.number(word)
		switch words[0] {
		case "start", "kafka":
			w.start(id, words[0] == "kafka")
		case "kill":
			w.nodes[id-1].dead = true
		case "expire":
			w.nodes[id-1].expire()
		case "pause", "resume":
			w.nodes[id-1].paused = words[0] == "pause"
		case "cut":
			w.links[[2]int32{first, id}], w.links[[2]int32{id, first}] = 0, 0
		case "drop":
			w.links[[2]int32{first, id}] = 0
		case "block":
			w.links[[2]int32{first, id}] = Unreachable
		case "close":
			w.links[[2]int32{first, id}] = Inconclusive
		case "zk-silent", "zk-down", "zk-expiring":
			w.nodes[id-1].zooKeeper = ZooKeeperState{Disconnected: true, Silent: words[0] != "zk-down", Expiring: words[0] == "zk-expiring"}
		case "needed":
			w.needed[id] = true
		case "stall":
			w.nodes[first-1].stalled = append(w.nodes[first-1].stalled, id)
		case "reject":
			w.nodes[first-1].rejecting = append(w.nodes[first-1].rejecting, id)
		case "timeout":
			w.timeout = time.Duration(id) * time.Millisecond
		default:
			w.t.Fatalf("unknown line %q", words)
		}
	}
}
