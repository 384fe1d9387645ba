package console

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// overview is what the user can see of the whole cluster, in as little memory as possible. A size that could not be read has the
// value unknown, which is −1.
type overview struct {
	ClusterID  string
	Controller int32 // −1 if there is none
	Brokers    []brokerSummary
	Topics     []topicSummary // sorted by name
	Dirs       []logDir       // sorted by broker and path
	Notes      []string
}

type brokerSummary struct {
	ID       int32
	Address  string
	Rack     string
	Leads    int   // number of partitions
	Replicas int   // number of replicas
	Behind   int   // number of replicas that are not in sync
	Bytes    int64 // the size of all its logs; unknown if it did not respond
	// Unreachable says that it is registered and does not respond. A killed broker stays registered, and in the
	// ISR of its partitions, until its ZooKeeper session expires.
	Unreachable bool
}

type topicSummary struct {
	Name        string
	Internal    bool
	Partitions  int
	Replicas    int // the lowest number of replicas among its partitions
	Behind      int // number of partitions with a replica that is not in sync
	Offline     int // number of partitions without a leader
	Unreachable int // number of partitions with a replica on a broker that does not respond
	Bytes       int64
}

// logDir is a log directory of a broker. Sizes are unknown if it has failed.
type logDir struct {
	Broker   int32
	Path     string
	Replicas int
	Bytes    int64 // the size of the logs in it
	Total    int64 // the size of its file system
	Free     int64
	Error    string
	Scrub    *replicastatus.Directory // how far the broker has checked the directory for damage; nil if it does not report that
}

// Used returns how much of the file system is used, by logs and by other things.
func (d logDir) Used() int64 {
	if d.Total < 0 || d.Free < 0 {
		return unknown
	}
	return d.Total - d.Free
}

// Percent returns which part of the file system is used.
func (d logDir) Percent() int64 { return 100 * d.Used() / max(d.Total, 1) }

// Full reports whether the file system is nearly full.
func (d logDir) Full() bool { return d.Percent() >= 90 }

// addMetadata adds the brokers and the topics. o.Dirs must be set. sizes has the bytes of each topic.
func (o *overview) addMetadata(m *kmsg.MetadataResponse, sizes map[string]int64, unreachable map[int32]bool) {
	o.Controller = m.ControllerID
	o.ClusterID = text.OrEmpty(m.ClusterID)
	brokers := brokerSummaries{}
	for _, b := range m.Brokers {
		s := brokers.getOrAdd(b.NodeID)
		s.Address = hostPort(b.Host, b.Port)
		s.Unreachable = unreachable[b.NodeID]
		s.Rack = text.OrEmpty(b.Rack)
	}
	o.Topics = make([]topicSummary, 0, len(m.Topics))
	for _, t := range m.Topics {
		isBeingDeleted := len(t.Partitions) == 0 && t.ErrorCode != 0
		if t.Topic == nil || isBeingDeleted {
			continue
		}
		o.Topics = append(o.Topics, newTopicSummary(t, sizes, unreachable))
		brokers.countReplicas(t)
	}
	slices.SortFunc(o.Topics, func(a, b topicSummary) int { return cmp.Compare(a.Name, b.Name) })
	for _, b := range brokers {
		b.Bytes = o.bytesOnBroker(b.ID)
		o.Brokers = append(o.Brokers, *b)
	}
	slices.SortFunc(o.Brokers, func(a, b brokerSummary) int { return cmp.Compare(a.ID, b.ID) })
}

func newTopicSummary(t kmsg.MetadataResponseTopic, sizes map[string]int64, unreachable map[int32]bool) topicSummary {
	s := topicSummary{
		Name:       *t.Topic,
		Internal:   t.IsInternal || protocol.IsOwnTopic(*t.Topic),
		Partitions: len(t.Partitions),
		Bytes:      unknown,
	}
	if size, known := sizes[s.Name]; known {
		s.Bytes = size
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			s.Offline++
		}
		if s.Replicas == 0 || len(p.Replicas) < s.Replicas {
			s.Replicas = len(p.Replicas)
		}
		if len(p.ISR) < len(p.Replicas) {
			s.Behind++
		}
		if slices.ContainsFunc(p.Replicas, func(id int32) bool { return unreachable[id] }) {
			s.Unreachable++
		}
	}
	return s
}

// brokerSummaries has the brokers by id. That includes replicas that are not alive, which have no address.
type brokerSummaries map[int32]*brokerSummary

func (all brokerSummaries) getOrAdd(id int32) *brokerSummary {
	b := all[id]
	if b == nil {
		b = &brokerSummary{ID: id}
		all[id] = b
	}
	return b
}

// countReplicas adds the leaders and replicas of a topic to the numbers of their brokers.
func (all brokerSummaries) countReplicas(t kmsg.MetadataResponseTopic) {
	for _, p := range t.Partitions {
		if p.Leader >= 0 {
			all.getOrAdd(p.Leader).Leads++
		}
		for _, id := range p.Replicas {
			b := all.getOrAdd(id)
			b.Replicas++
			if !slices.Contains(p.ISR, id) {
				b.Behind++
			}
		}
	}
}

// bytesOnBroker sums up the log directories of a broker whose size is known. If there are none, it returns unknown.
func (o *overview) bytesOnBroker(id int32) int64 {
	sum := int64(unknown)
	for _, d := range o.Dirs {
		if d.Broker == id {
			sum = diagnose.AddKnown(sum, d.Bytes)
		}
	}
	return sum
}
