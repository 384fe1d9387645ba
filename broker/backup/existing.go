package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Existing is what a restore finds in ZooKeeper.
type Existing struct {
	Cluster string // the cluster's id, or "" if there is none
	Topics  int
	// Empty means that there is nothing that a restore could destroy: no znode has data,
	// or the data comes from an interrupted restore of a backup file.
	Empty bool

	nodes        []Node                   // sorted; without the znodes below topics
	states       map[string][]storedState // by topic, sorted by partition
	highestEpoch int32                    // the highest leader epoch or controller epoch in the znodes
	marker       restoreMarker            // left by an interrupted restore; zero if there is none
}

// storedState is the part of a partition's state that a Plan needs. It takes a tenth of the memory of the partition's two
// znodes.
type storedState struct {
	partition   int32
	leaderEpoch int32
	isr         []int32
	damaged     bool // the leader epoch and the ISR are unknown
}

// Inspect reads what is in ZooKeeper. It fails if brokers run, and names them. They must stop first,
// because they would ignore the restored state.
func Inspect(ctx context.Context, zk *session.Client) (*Existing, error) {
	e, err := readExisting(ctx, zk, (*Existing).keepForPlans)
	if err != nil {
		return nil, err
	}
	for topic, states := range e.states {
		slices.SortFunc(states, func(a, b storedState) int { return cmp.Compare(a.partition, b.partition) })
		e.states[topic] = slices.Clone(states) // without spare capacity
	}
	return e, nil
}

// Survey is like Inspect, but saves memory by keeping only the trunk. That is enough for [Restore], but not for a Plan.
func Survey(ctx context.Context, zk *session.Client) (*Existing, error) {
	return readExisting(ctx, zk, func(e *Existing, n Node) {
		if kindOf(n.Path).level <= trunkLevels {
			e.nodes = append(e.nodes, n)
		}
	})
}

// readExisting reads all znodes in the order of their paths. keep decides what the result stores of each.
func readExisting(ctx context.Context, zk *session.Client, keep func(*Existing, Node)) (*Existing, error) {
	t, err := openStopped(ctx, zk)
	if err != nil {
		return nil, err
	}
	e := &Existing{states: map[string][]storedState{}}
	hasData := false
	err = t.inOrder(ctx, func(n Node) error {
		if _, ok := parseTopicPath(n.Path); ok {
			e.Topics++
		}
		keep(e, n)
		if len(n.Data) > 0 {
			hasData = true
		}
		e.highestEpoch = max(e.highestEpoch, epochIn(n))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := e.readClusterID(); err != nil {
		return nil, err
	}
	// An interrupted restore from a backup file leaves nothing of value. A restore from the bucket of tiered storage is
	// different: it only adds topics, so ZooKeeper may still have other topics.
	e.Empty = !hasData || e.marker.Source == fromFile
	return e, nil
}

// keepForPlans stores a znode in e.nodes, unless it lies below a topic. Of the znodes below a topic, it keeps only the states of
// the partitions, in e.states.
func (e *Existing) keepForPlans(n Node) {
	if tp, isState := statePartition(n.Path); isState {
		state, err := zkmeta.DecodePartitionState(tp, n.Data)
		stored := storedState{partition: tp.Partition, damaged: true}
		if err == nil {
			stored = storedState{partition: tp.Partition, leaderEpoch: state.LeaderEpoch, isr: state.ISR}
		}
		e.states[tp.Topic] = append(e.states[tp.Topic], stored)
		return
	}
	below, inTopics := strings.CutPrefix(n.Path, zkmeta.TopicsPath+"/")
	isBelowTopic := inTopics && strings.Contains(below, "/")
	if !isBelowTopic {
		e.nodes = append(e.nodes, n)
	}
}

func (e *Existing) readClusterID() (err error) {
	data := e.Data(zkmeta.ClusterIDPath)
	if len(data) == 0 {
		return nil
	}
	m, restoring := parseMarker(data)
	if restoring {
		e.marker = m
		e.Cluster = m.Cluster
		return nil
	}
	e.Cluster, err = zkmeta.DecodeClusterID(data)
	return err
}

func (e *Existing) hasInterruptedRestore() bool { return e.marker.Source != "" }

// hasInterruptedRestoreOtherThan reports whether a restore from another source must be finished first.
func (e *Existing) hasInterruptedRestoreOtherThan(s source) bool {
	return e.hasInterruptedRestore() && e.marker.Source != s
}

// openStopped opens the tree of a cluster in which no broker runs. If brokers run, it fails and names them.
func openStopped(ctx context.Context, zk *session.Client) (*treeReader, error) {
	const wholeTree = "" // the root path
	t, err := openTree(ctx, zk, wholeTree)
	if err != nil {
		return nil, err
	}
	var running []string
	for _, path := range t.branches { // the paths of the third level, such as /brokers/ids/1
		if id, ok := strings.CutPrefix(path, zkmeta.BrokerIDsPath+"/"); ok {
			running = append(running, id)
		}
	}
	if len(running) > 0 {
		return nil, fmt.Errorf("stop all brokers first: ZooKeeper has registrations of the brokers %s "+
			"(a killed broker stays registered for zookeeper.session.timeout.ms)", strings.Join(running, ", "))
	}
	return t, nil
}

// checkUnchanged returns an error if a broker or another restore has used ZooKeeper since Inspect.
func (e *Existing) checkUnchanged(ctx context.Context, zk *session.Client) error {
	t, err := openStopped(ctx, zk)
	if err != nil {
		return err
	}
	return e.checkSame(t)
}

// checkSame is checkUnchanged for a tree that the caller has just opened.
func (e *Existing) checkSame(t *treeReader) error {
	current := &Existing{nodes: t.trunk}
	if err := current.readClusterID(); err != nil {
		return err
	}
	// A cluster that has run meanwhile has elected a controller, which raises the controller epoch.
	sameController := bytes.Equal(current.Data(zkmeta.ControllerEpochPath), e.Data(zkmeta.ControllerEpochPath))
	// A restore chooses a new leader epoch for the partitions, and notes it in its marker.
	sameRestore := current.marker.Epoch == e.marker.Epoch
	if current.Cluster != e.Cluster || !sameRestore || !sameController {
		return errors.New("a broker or another restore has changed ZooKeeper meanwhile: repeat the command")
	}
	return nil
}

// Data returns the data of a znode that is not below a topic, or nil.
func (e *Existing) Data(path string) []byte {
	if n := find(e.nodes, path); n != nil {
		return n.Data
	}
	return nil
}

func (e *Existing) state(tp protocol.TopicPartition) (state storedState, exists bool) {
	states := e.states[tp.Topic]
	at, exists := slices.BinarySearchFunc(states, tp.Partition, func(s storedState, n int32) int { return cmp.Compare(s.partition, n) })
	if !exists {
		return state, false
	}
	return states[at], true
}

// below returns the znodes below a path, sorted. The path must not be that of a topic.
func (e *Existing) below(path string) []Node {
	search := func(path string) int {
		at, _ := slices.BinarySearchFunc(e.nodes, path, func(n Node, path string) int { return strings.Compare(n.Path, path) })
		return at
	}
	// "0" is the character after "/", so the range has exactly the paths with the prefix
	return e.nodes[search(path+"/"):search(path+"0")]
}

func (e *Existing) parseReview() (*review.State, error) {
	s := &review.State{}
	for _, n := range e.nodes {
		if strings.HasPrefix(n.Path, review.Path) {
			if err := s.Add(n.Path, n.Data, n.Stat); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}
