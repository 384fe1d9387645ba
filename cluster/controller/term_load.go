package controller

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
)

// load reads brokers, topics and partition states from ZooKeeper into t.st at the beginning of a term, and sets the watches.
func (t *term) load() error {
	live, err := t.listBrokers()
	if err != nil {
		return err
	}
	for _, b := range live {
		t.st.brokers[b.ID] = &broker{LiveBroker: b, offline: map[protocol.TopicPartition]bool{}}
	}
	if err := t.loadAdmissions(live); err != nil {
		return err
	}
	all, err := t.topics.list.Next(t.ctx, t.watch.topics)
	if err != nil {
		return err
	}
	// In the first list, all topics count as created. Reads that set watches are slow, so with many topics the watches come later.
	watchLater := len(all.Created) > topicsPerRead
	for names := range slices.Chunk(all.Created, topicsPerRead) {
		added, err := t.topics.loadTopics(names, watchLater)
		if err != nil {
			return err
		}
		for partitions := range slices.Chunk(added, statesPerRead) {
			if err := t.loadStates(partitions); err != nil {
				return err
			}
		}
	}
	return nil
}

// The numbers of znodes that a new controller reads at a time. They are large enough to fill the pipeline to ZooKeeper, and
// small enough that the responses need little memory.
const (
	topicsPerRead = 1000
	statesPerRead = 20_000
)

func (t *term) loadStates(added []*partition) error {
	tps := make([]protocol.TopicPartition, len(added))
	for i, p := range added {
		tps[i] = p.TopicPartition
	}
	entries, err := t.zk.Topics.PartitionStates(t.ctx, tps)
	if err != nil {
		return err
	}
	for i, e := range entries {
		switch {
		case e.Err == nil:
			t.st.setState(added[i], e.State, e.ZkVersion)
			added[i].leaderStatus = election.LeaderUnconfirmed // until the leader has responded to this controller
			added[i].mzxid = e.Mzxid                           // the ZooKeeper transaction that wrote the state
		case errors.Is(e.Err, kerr.UnknownTopicOrPartition): // the partition is new, and has no state yet
		default:
			t.logger.Error("cannot parse a partition's state in ZooKeeper; this controller ignores the partition",
				"partition", e.TopicPartition, "err", e.Err)
			t.st.excludeFromElections(added[i], statusUnreadable)
		}
	}
	return nil
}
