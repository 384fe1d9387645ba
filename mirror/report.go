package mirror

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file answers the operator's commands about mirrors.

// storedTimeout is how long a report waits for ZooKeeper.
const storedTimeout = 5 * time.Second

// TopicStatus reports on the partitions of a topic that this broker leads. For a fenced topic, it reports each replica on this
// broker, leader or follower, once that replica has finished its last append (IsReadOnly). The command that fences a topic waits
// for this report from every in-sync replica.
func (m *Manager) TopicStatus(topic string) (list []mirrorstatus.Partition) {
	for tp := range m.cfg.Replicas.OfTopic(topic) {
		if m.cfg.Replicas.IsReadOnly(tp) {
			list = append(list, mirrorstatus.Partition{Partition: tp.Partition, LeaderEpoch: -1, State: mirrorstatus.Fenced})
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.leaders[topic] {
		s, mirror := l.report()                             // mirror is "" if there is nothing to report
		if mirror != "" && s.State != mirrorstatus.Fenced { // fenced partitions are reported above
			list = append(list, s)
		}
	}
	return list
}

// Status reports on the last rounds of all mirrors, and on the partitions that this broker leads. The controller's broker adds
// the mirrors and topics that are stored in ZooKeeper.
func (m *Manager) Status(ctx context.Context) mirrorstatus.Broker {
	b := mirrorstatus.Broker{Partitions: map[string][]mirrorstatus.Partition{}, Rounds: m.lastRounds()}
	if _, active := m.cfg.Controller.Active(); active {
		ctx, cancel := context.WithTimeout(ctx, storedTimeout)
		defer cancel()
		stored, err := m.cfg.stored(ctx)
		stored.Error = errorText(err)
		b.Stored = &stored
	}
	for _, p := range m.partitions() {
		b.Partitions[p.topic] = append(b.Partitions[p.topic], p.Partition)
	}
	return b
}

func (m *Manager) lastRounds() map[string]mirrorstatus.Round {
	rounds := map[string]mirrorstatus.Round{}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, active := range m.mirrors {
		if round := active.task.last.Load(); round != nil {
			rounds[name] = *round
		}
	}
	return rounds
}

type namedPartition struct {
	mirrorstatus.Partition
	mirror, topic string
}

// partitions returns the status of all mirrored partitions that this broker leads. Unlike TopicStatus, it gives the state
// Stalled to a partition that follows the source but makes no progress. TopicStatus must keep the state Following, because the
// offsets of groups are copied only for partitions in that state.
func (m *Manager) partitions() (all []namedPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic, leaders := range m.leaders {
		for _, l := range leaders {
			s, mirror := l.report()
			if s.Stalled && s.State == mirrorstatus.Following {
				s.State = mirrorstatus.Stalled
			}
			if mirror != "" {
				all = append(all, namedPartition{Partition: s, mirror: mirror, topic: topic})
			}
		}
	}
	return all
}

// active returns this broker's work for a mirror, or nil.
func (m *Manager) active(mirror string) *activeMirror {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mirrors[mirror]
}

// Refresh compares both clusters now, and returns the result.
func (m *Manager) Refresh(ctx context.Context, mirror string) mirrorstatus.Round {
	if active := m.active(mirror); active != nil {
		return request(ctx, active.task.refreshRequests)
	}
	return mirrorstatus.Round{Error: errUnknownMirror.Error()}
}

// Restore resets the groups to their copied offsets, in the topics whose drill is ending. It does not wait for the source.
func (m *Manager) Restore(ctx context.Context, mirror string) mirrorstatus.Round {
	if active := m.active(mirror); active != nil {
		return request(ctx, active.task.restoreRequests)
	}
	return mirrorstatus.Round{Error: errUnknownMirror.Error()}
}

// Probe checks that this broker reaches every broker of a source, and lists the source's topics. The mirror need not exist yet:
// its name only selects the file with the connection settings.
func (m *Manager) Probe(ctx context.Context, mirror string) mirrorstatus.Probe {
	const anyClusterID = ""
	client := &source.Client{Config: m.cfg.source(mirror, anyClusterID)}
	defer client.Close()
	metadata, err := client.Metadata(ctx, nil)
	if err != nil {
		return mirrorstatus.Probe{Error: err.Error()}
	}
	var brokers errgroup.Group
	for _, address := range metadata.Brokers {
		brokers.Go(func() error {
			noThrottle := func(int) {}
			conn, err := m.cfg.source(mirror, metadata.ClusterID).Connect(ctx, address, noThrottle)
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.Metadata(ctx, []string{}) // requests no topics, and fails if the broker belongs to another cluster
			return err
		})
	}
	probe := mirrorstatus.Probe{
		Error:     errorText(brokers.Wait()),
		ClusterID: metadata.ClusterID,
		Topics:    slices.Sorted(maps.Keys(metadata.Topics)),
	}
	probe.Servers = slices.Sorted(maps.Values(metadata.Brokers))
	// Related gets the topics that have the same id in both clusters. A mirror keeps the ids of the topics that it copies.
	for _, name := range probe.Topics {
		if own, exists := m.cfg.View.Snapshot().Topic(name); exists && own.ID == metadata.Topics[name].ID {
			probe.Related = append(probe.Related, name)
		}
	}
	return probe
}
