package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/broker/backup/review"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Existing is what a restore finds in ZooKeeper.
type Existing struct {
	Cluster string // its id, or "" if there is none
	Topics  int
	// Empty means that there is nothing that a restore could destroy: no broker has used this place,
	// or a restore of a backup was interrupted.
	Empty bool

	nodes  []Node
	marker marker
}

// Inspect reads what is in ZooKeeper. The error names the brokers that run. They must stop first,
// because they would ignore the restored state.
func Inspect(ctx context.Context, zk *session.Client) (*Existing, error) {
	all, err := Tree(ctx, zk, "")
	if err != nil {
		return nil, err
	}
	var running []string
	e := &Existing{Topics: countTopics(all), Empty: true, nodes: all}
	for _, n := range all {
		if id, ok := strings.CutPrefix(n.Path, zkmeta.BrokerIDsPath+"/"); ok {
			running = append(running, id)
		}
		e.Empty = e.Empty && len(n.Data) == 0
	}
	if len(running) > 0 {
		return nil, fmt.Errorf("stop all brokers first: ZooKeeper has registrations of the brokers %s (a killed broker stays registered for zookeeper.session.timeout.ms)", strings.Join(running, ", "))
	}
	if n := find(all, zkmeta.ClusterIDPath); n != nil && len(n.Data) > 0 {
		var restoring bool
		if e.marker, restoring = parseMarker(n.Data); restoring {
			e.Cluster, e.Empty = e.marker.Cluster, e.marker.Source == fromFile
		} else if e.Cluster, err = zkmeta.DecodeClusterID(n.Data); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// CheckCluster returns an error if the log directories or ZooKeeper belong to another cluster than the backup.
// One other cluster may be replaced: a broker with empty log directories may have created it after ZooKeeper
// lost its data. Then it has no topics, and dirs belong to the backup's cluster.
func (s *Snapshot) CheckCluster(e *Existing, dirs []storage.InspectedDir) error {
	ownDirs := false
	for _, d := range dirs {
		if d.ClusterID != "" && d.ClusterID != s.Cluster {
			return fmt.Errorf("the log directories belong to cluster %s, and the backup to cluster %s", d.ClusterID, s.Cluster)
		}
		ownDirs = ownDirs || d.ClusterID != ""
	}
	if e.Empty || e.Cluster == "" || e.Cluster == s.Cluster || ownDirs && e.Topics == 0 {
		return nil
	}
	return fmt.Errorf("this ZooKeeper has cluster %s, and the backup belongs to cluster %s: check the file and zookeeper.connect; "+
		"to restore the backup beside that cluster, add another path to zookeeper.connect", e.Cluster, s.Cluster)
}

// checkUnchanged returns an error if a broker or another restore has used ZooKeeper since Inspect.
func (e *Existing) checkUnchanged(ctx context.Context, zk *session.Client) error {
	now, err := Inspect(ctx, zk)
	if err == nil && (now.Cluster != e.Cluster || now.marker.Epoch != e.marker.Epoch || !bytes.Equal(now.Data(zkmeta.ControllerEpochPath), e.Data(zkmeta.ControllerEpochPath))) {
		return errors.New("a broker or another restore has changed ZooKeeper meanwhile: repeat the command")
	}
	return err
}

// Data returns the data of a znode, or nil.
func (e *Existing) Data(path string) []byte {
	if n := find(e.nodes, path); n != nil {
		return n.Data
	}
	return nil
}

// below returns the znodes below a path, sorted.
func (e *Existing) below(path string) []Node {
	search := func(path string) int {
		at, _ := slices.BinarySearchFunc(e.nodes, path, func(n Node, path string) int { return strings.Compare(n.Path, path) })
		return at
	}
	return e.nodes[search(path+"/"):search(path+"0")] // "0" follows "/"
}

// review returns the review of an earlier restore.
func (e *Existing) review() (*review.State, error) {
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

// Restore replaces everything that Inspect has found with the content of a backup, and begins a review. dirs
// are the log directories that the caller can see. They may have epochs from an earlier restore.
func Restore(ctx context.Context, zk *session.Client, s *Snapshot, e *Existing, dirs ...storage.InspectedDir) error {
	epoch, err := nextEpoch(max(highestEpoch(s.Nodes), highestEpoch(e.nodes), highestLogEpoch(dirs), e.marker.Epoch))
	if err != nil {
		return err
	}
	nodes, err := s.continued(e, epoch, time.Now())
	if err != nil {
		return err
	}
	m := marker{Source: fromFile, Cluster: s.Cluster, Epoch: epoch}
	if err := m.begin(ctx, zk); err != nil {
		return err
	}
	if err := removeAll(ctx, zk, e.nodes); err != nil {
		return err
	}
	if err := createAll(ctx, zk, nodes); err != nil {
		return err
	}
	if n := find(s.Nodes, zkmeta.BrokerSequencePath); n != nil && n.Stat.Version > 0 {
		if err := skipBrokerIDs(ctx, zk, n.Stat.Version); err != nil {
			return err
		}
	}
	if err := zkmeta.New(zk).Cluster.EnsurePaths(ctx); err != nil {
		return err
	}
	return m.finish(ctx, zk)
}

// continued returns the nodes of a backup with numbers above all that were used since.
func (s *Snapshot) continued(e *Existing, epoch int32, now time.Time) ([]Node, error) {
	state, err := restoredState(epoch)
	if err != nil {
		return nil, err
	}
	ids, err := nextProducerIDs(now, 0, s.Nodes, e.nodes)
	if err != nil {
		return nil, err
	}
	nodes := make([]Node, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		if _, ok := statePartition(n.Path); ok {
			n.Data = state
		}
		if n.Data, err = withoutCut(n); err != nil {
			return nil, err
		}
		switch n.Path {
		case zkmeta.ClusterIDPath, "/cluster": // see marker
			continue
		case zkmeta.ControllerEpochPath:
			n.Data = zkmeta.EncodeControllerEpoch(epoch)
		case zkmeta.ProducerIDBlockPath:
			n.Data = ids
		}
		nodes = append(nodes, n)
	}
	nodes = append(nodes, reviewNodes(review.Root{Restored: now.UTC()})...)
	for _, n := range s.Nodes {
		name, ok := topicOf(n.Path)
		if !ok || n.Path != zkmeta.TopicPath(name) {
			continue
		}
		assignment, _ := zkmeta.DecodeTopicAssignment(name, n.Data) // the controller reports a damaged one
		var restored review.Topic
		if !assignment.ID.IsZero() {
			restored.ID = assignment.ID.String()
		}
		nodes = append(append(nodes, Node{Path: review.TopicPath(name), Data: review.Encode(restored)}), s.missingStates(name, assignment, state)...)
	}
	return nodes, nil
}

// withoutCut returns a node's data. A mirror's topic that was discarding follows instead. Otherwise its leaders would cut all
// records that have come since the backup.
func withoutCut(n Node) ([]byte, error) {
	name, ok := topicOf(n.Path)
	if !ok || n.Path != zkmeta.TopicConfig(name).Path() {
		return n.Data, nil
	}
	values, _ := zkmeta.DecodeConfig(zkmeta.TopicConfig(name), n.Data) // the brokers report a damaged one
	if values[mirrorconfig.TopicState] != mirrorconfig.Discarding {
		return n.Data, nil
	}
	values[mirrorconfig.TopicState] = mirrorconfig.Following
	delete(values, mirrorconfig.TopicForks)
	return zkmeta.EncodeConfig(values)
}

// missingStates returns the znodes of partitions that were so new during the backup that they had no state. The
// controller would take them for empty ones, and let any replica lead.
func (s *Snapshot) missingStates(topic string, assignment zkmeta.TopicAssignment, state []byte) []Node {
	nodes := []Node{{Path: zkmeta.TopicPartitionsPath(topic)}}
	for number := range assignment.Partitions {
		tp := protocol.TopicPartition{Topic: topic, Partition: number}
		nodes = append(nodes, Node{Path: zkmeta.PartitionPath(tp)}, Node{Path: zkmeta.PartitionStatePath(tp), Data: state})
	}
	return slices.DeleteFunc(nodes, func(n Node) bool { return find(s.Nodes, n.Path) != nil })
}

// reviewNodes returns the znodes of a review without topics.
func reviewNodes(root review.Root) []Node {
	return []Node{{Path: review.Path, Data: review.Encode(root)}, {Path: review.TopicsPath}, {Path: review.ReportsPath}, {Path: review.BrokersPath}}
}

// removeAll deletes nodes, children first. all is sorted. The cluster's id stays, see marker.
func removeAll(ctx context.Context, zk *session.Client, all []Node) error {
	var ops []session.Op
	var paths []string
	for _, n := range slices.Backward(all) {
		if n.Path != zkmeta.ClusterIDPath && n.Path != "/cluster" {
			ops, paths = append(ops, session.Delete(n.Path, session.AnyVersion)), append(paths, n.Path)
		}
	}
	for i, r := range zk.Do(ctx, 0, ops...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return fmt.Errorf("delete the znode %s: %w", paths[i], r.Err)
		}
	}
	return nil
}

// createAll creates nodes. Parents come before their children in all.
func createAll(ctx context.Context, zk *session.Client, all []Node) error {
	ops := make([]session.Op, len(all))
	for i, n := range all {
		ops[i] = session.Create(n.Path, n.Data, session.Persistent)
	}
	for i, r := range zk.Do(ctx, 0, ops...) {
		if r.Err == nil || r.Resent && errors.Is(r.Err, session.ErrNodeExists) {
			continue
		}
		return fmt.Errorf("create the znode %s: %w", all[i].Path, r.Err)
	}
	return nil
}

// skipBrokerIDs makes sure that no new broker gets the id of another one. used is how many ids were
// generated, as far as anybody knows.
func skipBrokerIDs(ctx context.Context, zk *session.Client, used int32) error {
	const later, most = 100, 100_000 // ids that may have been generated since, and a limit for damaged data
	ops := slices.Repeat([]session.Op{session.Set(zkmeta.BrokerSequencePath, []byte{}, session.AnyVersion)}, int(min(used, most))+later)
	for _, r := range zk.Do(ctx, 0, ops...) {
		if r.Err != nil {
			return fmt.Errorf("continue the generated broker ids: %w", r.Err)
		}
	}
	return nil
}
