package simulator

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// LimitMoves makes moves between log directories so slow that faults come meanwhile.
func LimitMoves(w *Wire) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	all := kmsg.NewIncrementalAlterConfigsRequestResource()
	all.ResourceType = kmsg.ConfigResourceTypeBroker // without a name: the default of all brokers
	all.Configs = append(all.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
		Name: "replica.alter.log.dirs.io.max.bytes.per.second", Value: kmsg.StringPtr("2000"),
	})
	req.Resources = append(req.Resources, all)
	response, err := w.Ask(1, req, 0, 5*time.Second)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// WithMoves adds moves of random replicas to a schedule.
func (c *Cluster) WithMoves(events []Event, rnd *rand.Rand, length time.Duration) []Event {
	for range 12 {
		n, tp := c.Nodes[rnd.IntN(len(c.Nodes))], c.Watched[rnd.IntN(len(c.Watched))]
		events = append(events, Event{After: time.Duration(rnd.Int64N(int64(length))), Do: func() { n.Move(tp) }})
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.After, b.After) })
	return events
}

// DirOf returns the log directory of a replica, or "" if the broker does not have it now.
func (n *Node) DirOf(tp protocol.TopicPartition) string {
	running := n.Broker()
	if running == nil {
		return ""
	}
	log, ok := running.Parts().Store.Log(tp)
	if !ok {
		return ""
	}
	return log.Disk().Path()
}

// Move begins to move a replica to the other log directory of the broker, which it returns.
func (n *Node) Move(tp protocol.TopicPartition) (to string) {
	switch n.DirOf(tp) {
	case "/a":
		to = "/b"
	case "/b":
		to = "/a"
	default:
		return ""
	}
	err := n.Broker().Parts().Replicas.MoveToDir(tp, to)
	n.cluster.Note("%s moves %v to %s, error %v", n.Name(), tp, to, err)
	return to
}
