package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A decision (package relay) on a half message or a timer is a record too, and must reach the same partition as the record that it
// decides.

// checkRelayExpansion refuses new partitions for a relay topic where they would do harm. Producers choose the partition by the
// key, so new partitions send a key to another partition than before. That is harmful in two cases:
//
//   - A record can still get a decision. The decision would miss its record, and a cancelled timer would fire.
//   - A partition remembers the ids of records for deduplication. A duplicate would reach another partition, and go unnoticed.
func (m *Manager) checkRelayExpansion(ctx context.Context, req CreatePartitionsRequest) error {
	topic, known := m.view.Snapshot().Topic(req.Name)
	if !known {
		return nil // if the topic exists, it is too new to have records
	}
	if int(req.Count) <= len(topic.Partitions) {
		return nil
	}
	settings, err := m.zk.Configs.Get(ctx, zkmeta.TopicConfig(req.Name))
	if err != nil {
		return err
	}
	// A relay topic can lack its settings after a restore from a backup. LostRelay recognizes such a topic.
	isRelay := relayconfig.Enabled(settings) || m.cfg.LostRelay(req.Name)
	if !isRelay {
		return nil
	}
	return m.leaders.checkNoObstacles(ctx, topic)
}

// checkNoObstacles returns an error unless the leaders of all partitions rule out both cases of checkRelayExpansion.
func (a leaderAsker) checkNoObstacles(ctx context.Context, topic *cluster.Topic) error {
	const effect = "With more partitions, a commit, rollback or cancel would go to another partition than its record."
	// A partition may have no leader yet, or its leader may still read the log. So the leaders are asked again until the timeout.
	ctx, cancel := context.WithTimeout(ctx, emptyCheckTimeout)
	defer cancel()
	unchecked := map[int32]bool{} // the partitions for which the two cases are not ruled out yet
	for _, p := range topic.Partitions {
		unchecked[p.ID] = true
	}
	var unknown error
	for {
		decidable, ids, err := a.countObstacles(ctx, topic.Name, unchecked)
		switch {
		case decidable > 0:
			return apierror.New(kerr.PolicyViolation, "The relay topic %s has half messages or timers with an id (%d). %s "+
				"Wait until they are finished, or create a new relay topic with the same routes for new records.", topic.Name, decidable, effect)
		case ids > 0:
			return apierror.New(kerr.PolicyViolation, "The relay topic %s remembers ids against duplicates (%d). With more partitions, a duplicate "+
				"would go to another partition than its first record. Pause the producers for %s, which you can lower first.",
				topic.Name, ids, relayconfig.DedupWindowMS)
		case len(unchecked) == 0:
			return nil
		}
		// Keep the latest reason. But after the timeout, err may say only that the time is up, so an earlier reason is better.
		if unknown == nil || ctx.Err() == nil {
			unknown = err
		}
		if async.Sleep(ctx, emptyCheckBackoff) != nil {
			return apierror.New(kerr.PolicyViolation, "It is unknown whether the relay topic %s has half messages or timers with an id (%v). %s "+
				"Pause its producers, and try again when gracchus relay describe shows no problem.", topic.Name, unknown, effect)
		}
	}
}

// countObstacles asks the leaders of the partitions in unchecked how many records may still get a decision, and how many ids they
// remember for deduplication. It removes the partitions that have neither from unchecked. The error says why the state of a
// remaining partition is unknown.
func (a leaderAsker) countObstacles(ctx context.Context, topic string, unchecked map[int32]bool) (decidable, ids int64, unknown error) {
	leaders := map[int32]bool{}
	if t, known := a.view.Snapshot().Topic(topic); known {
		for _, p := range t.Partitions {
			if unchecked[p.ID] && p.Leader != cluster.NoLeader {
				leaders[p.Leader] = true
			}
		}
	}
	for leader := range leaders {
		reports, err := a.relayReports(ctx, leader, topic)
		if err != nil {
			unknown = fmt.Errorf("broker %d: %w", leader, err)
		}
		for _, r := range reports {
			halfMessages := r.Undecided
			timersWithID := r.Waiting - r.WithoutID
			switch n := halfMessages + timersWithID; {
			case n > 0:
				decidable += n
			case r.DedupIDs > 0:
				ids += r.DedupIDs
			case r.State != relaystatus.Running:
				unknown = fmt.Errorf("partition %d is %s", r.Partition, r.State)
			case r.Unread > 0:
				unknown = fmt.Errorf("the leader has not read all of partition %d", r.Partition)
			default:
				delete(unchecked, r.Partition)
			}
		}
	}
	if unknown == nil && len(unchecked) > 0 {
		unknown = fmt.Errorf("no leader reports on partition %d", slices.Min(slices.Collect(maps.Keys(unchecked))))
	}
	return decidable, ids, unknown
}

func (a leaderAsker) relayReports(ctx context.Context, broker int32, topic string) ([]relaystatus.Partition, error) {
	if a.peers == nil {
		return nil, errors.New("no connections to brokers")
	}
	send := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return a.peers.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForReports}, req)
	}
	got := report.Ask[[]relaystatus.Partition](ctx, send, kmsg.ConfigResourceTypeTopic, relaystatus.ConfigName, topic)[topic]
	if errors.Is(got.Err, report.ErrMissing) { // without a report, the broker's partitions stay unchecked
		return nil, nil
	}
	return got.Report, got.Err
}
