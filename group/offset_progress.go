package group

import (
	"github.com/gracchus-mq/gracchus/internal/sys/yield"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Progress says how the offsets of a group have moved since the last call of TakeProgress. Package lag uses it to watch the groups.
// None of it is stored.
type Progress struct {
	Group      string
	Committers Committers
	Offsets    []OffsetProgress // the partitions of a topic are adjacent
}

// OffsetProgress is the progress of a group in one partition.
type OffsetProgress struct {
	protocol.TopicPartition
	// Previous is the offset at the last call. If the offset did not exist then, it is the one that was loaded or first committed.
	Previous, Offset int64
	CommitMS         int64
}

// Committers says who has committed offsets of a group.
type Committers struct {
	Clients replicastatus.ClientSet
	// HasConsumer is true if a member or a transaction has committed. An administrator commits without either, but so does a consumer
	// that assigns its partitions itself.
	HasConsumer bool
}

// With returns the committers of both.
func (c Committers) With(other Committers) Committers {
	return Committers{Clients: c.Clients | other.Clients, HasConsumer: c.HasConsumer || other.HasConsumer}
}

func (c *Commit) committer() Committers {
	if c.Producer != nil { // the consumer behind the producer has a client id that is not known here, so it may be any client
		return Committers{Clients: replicastatus.AllClients, HasConsumer: true}
	}
	return Committers{Clients: replicastatus.ClientSetOf(c.ClientID), HasConsumer: c.Generation >= 0}
}

// TakeProgress returns the progress of all groups with committed offsets, in no order. A call resets the progress and so begins the
// next period. Therefore TakeProgress can have only one user.
func (c *Coordinator) TakeProgress() (all []Progress) {
	var work yield.Work
	for e := range c.groups.Entries() {
		p := e.Lock().takeProgress()
		e.Unlock()
		if len(p.Offsets) > 0 {
			all = append(all, p)
		}
		work.Yield() // lets other goroutines run during a long loop
	}
	return all
}

func (g *group) takeProgress() Progress {
	if g.dead {
		return Progress{}
	}
	table := &g.offsets.committed
	p := Progress{Group: g.id, Committers: g.committers, Offsets: make([]OffsetProgress, 0, table.len())}
	for topic, of := range table.topics {
		for _, e := range of.entries {
			tp := protocol.TopicPartition{Topic: topic, Partition: e.partition}
			p.Offsets = append(p.Offsets, OffsetProgress{TopicPartition: tp, Previous: e.previous, Offset: e.offset, CommitMS: e.commitMS})
		}
	}
	table.resetProgress()
	// A commit that is under way moves its offsets in the next period, so its sender belongs to that period too.
	if len(g.offsets.pendingCommits) == 0 && len(g.offsets.transactions) == 0 {
		g.committers = Committers{}
	}
	return p
}

// resetProgress makes each offset its own previous one.
func (t *offsetTable) resetProgress() {
	for _, of := range t.topics {
		for i := range of.entries {
			of.entries[i].previous = of.entries[i].offset
		}
	}
}
