package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

var (
	// ErrNothingToSkip means that the leader knows no damage that all replicas have.
	ErrNothingToSkip = errors.New("nothing is unrepairable")
	// ErrSkipUnknown means that a skip may have begun, and its result is unknown.
	ErrSkipUnknown = errors.New("the result is unknown, and the leader may go on")
)

// DamageSkip is a plan to give up the records of a partition that no replica has intact.
type DamageSkip struct {
	Partition protocol.TopicPartition
	Leader    int32
	Damage    []replicastatus.Damage // the unrepairable damage of the leader, in the order of the offsets
}

// PlanDamageSkip asks the leader of a partition for its unrepairable damage. It changes nothing.
func PlanDamageSkip(ctx context.Context, client *kgo.Client, tp protocol.TopicPartition) (*DamageSkip, error) {
	leader, err := leaderForSkip(ctx, client, tp)
	if err != nil {
		return nil, err
	}
	list, err := AskDamage(ctx, client, leader, replicastatus.DamageQuery{Topic: tp.Topic})
	if errors.Is(err, ErrNoReports) {
		return nil, fmt.Errorf("broker %d leads %v, and brokers of Kafka cannot skip damage: "+
			"run Gracchus on it, or make another replica the leader", leader, tp)
	}
	if err != nil {
		return nil, err
	}
	s := &DamageSkip{Partition: tp, Leader: leader}
	advice := fmt.Sprintf("`gracchus cluster scrub %s --wait` looks for damage", tp.Topic)
	for _, d := range list.Damage {
		switch {
		case d.Partition != tp.Partition:
		case d.State == replicastatus.DamageUnrepairable:
			s.Damage = append(s.Damage, d)
		case d.State == replicastatus.DamageFound:
			advice = fmt.Sprintf("a repair has not ended, and `gracchus cluster damage %s` says what it waits for", tp.Topic)
		case d.State == replicastatus.DamageSkipped && !hasOpenDamage(list, tp.Partition):
			advice = fmt.Sprintf("`gracchus cluster losses %s` shows what was skipped before", tp.Topic)
		}
	}
	if len(s.Damage) == 0 {
		return nil, fmt.Errorf("%w in %v: %s", ErrNothingToSkip, tp, advice)
	}
	return s, nil
}

func hasOpenDamage(list replicastatus.DamageList, partition int32) bool {
	return slices.ContainsFunc(list.Damage, func(d replicastatus.Damage) bool { return d.Partition == partition && !d.State.Ended() })
}

// leaderForSkip returns the leader of a partition, if all its replicas are online.
func leaderForSkip(ctx context.Context, client *kgo.Client, tp protocol.TopicPartition) (int32, error) {
	metadata, err := Metadata(ctx, client, tp.Topic)
	if err != nil {
		return 0, err
	}
	if len(metadata.Topics) != 1 {
		return 0, fmt.Errorf("the metadata does not describe topic %s", tp.Topic)
	}
	topic := metadata.Topics[0]
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return 0, explain.For(err, "", "topic %s", tp.Topic)
	}
	at := slices.IndexFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == tp.Partition })
	if at < 0 {
		return 0, explain.For(kerr.UnknownTopicOrPartition, "", "partition %d of topic %s", tp.Partition, tp.Topic)
	}
	p := topic.Partitions[at]
	for _, id := range p.Replicas {
		if !slices.Contains(BrokerIDs(metadata), id) || slices.Contains(p.OfflineReplicas, id) {
			return 0, fmt.Errorf("the replica of %v on broker %d is offline, and may have the records: start that broker, "+
				"or take the replica away with `gracchus topic move` if it is gone for good", tp, id)
		}
	}
	if p.Leader < 0 {
		return 0, fmt.Errorf("%v has no leader: `gracchus doctor` says why", tp)
	}
	return p.Leader, nil
}

// Run makes the leader give up the planned damage, and waits for that. It reports its progress through ctx. The result has the
// reported losses, also after an error. The error is kerr.ClusterAuthorizationFailed if the user lacks a right.
func (s *DamageSkip) Run(ctx context.Context, client *kgo.Client) ([]replicastatus.Loss, error) {
	req := replicastatus.SkipRequest{Partition: s.Partition.Partition}
	for _, d := range s.Damage {
		req.Seen = append(req.Seen, d.Seen())
	}
	list, err := AskDamage(ctx, client, s.Leader, replicastatus.DamageQuery{Topic: s.Partition.Topic, Skip: &req})
	if _, isRefusal := errors.AsType[refusalError](err); isRefusal || errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return nil, fmt.Errorf("nothing was skipped: %w", err)
	}
	whyUnknown := cmp.Or(err, fmt.Errorf("broker %d has forgotten the request, for example in a restart", s.Leader))
	for pause := firstScrubPoll; ; pause = min(2*pause, slowestScrubPoll) {
		if err == nil { // otherwise ctx ends the wait for a silent leader
			at := slices.IndexFunc(list.Skips, func(skip replicastatus.Skip) bool { return skip.Request.Equal(req) })
			if at < 0 {
				return nil, fmt.Errorf("%w: %w", ErrSkipUnknown, whyUnknown)
			}
			if skip := list.Skips[at]; !skip.Runs {
				return skip.Losses, errorOfSkip(skip)
			}
			progress.Report(ctx, progress.Step{What: "writing the segments anew"})
		}
		if stopped := async.Sleep(ctx, pause); stopped != nil {
			return nil, fmt.Errorf("%w: %w", ErrSkipUnknown, stopped)
		}
		list, err = AskDamage(ctx, client, s.Leader, replicastatus.DamageQuery{Topic: s.Partition.Topic})
	}
}

func errorOfSkip(skip replicastatus.Skip) error {
	if skip.Error == "" {
		return nil
	}
	return fmt.Errorf("damage is left: %s", skip.Error)
}
