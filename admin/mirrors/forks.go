package mirrors

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// This file collects the forks from the brokers, and changes nothing.

// Fork describes the records of a partition that only this cluster has.
type Fork struct {
	protocol.TopicPartition
	Offset, End int64  // the first offset that differs, and the log end offset
	InGaps      int64  // how many of these offsets are in gaps, and so have no record
	Refusal     string // why a truncation would not make the logs equal; "" if it would
}

// IsOnlyGap reports whether a truncation at the fork removes nothing but gaps.
func (f Fork) IsOnlyGap() bool { return f.InGaps > 0 && f.InGaps == f.End-f.Offset }

// OffsetRange is the offsets of a partition from Offset to before End, such as the records that a drill has written. It only borrows
// the fields of Fork, and leaves Refusal empty.
type OffsetRange = Fork

// askForForks returns the forks of the diverged partitions. It asks all replicas, because the log cleaner of any one might have
// compacted past the fork. If a broker fails or a report is missing, it returns what it knows together with an error.
func (f *Follow) askForForks(ctx context.Context, m *Mirror) (forks []Fork, _ error) {
	reports, _, askErr := ask[[]mirrorstatus.Fork](ctx, f.Client, mirrorstatus.ForksPrefix+f.Mirror)
	replicas := map[protocol.TopicPartition]map[int32]mirrorstatus.Fork{} // the reports by partition and broker
	for _, r := range reports {
		for _, fork := range r.Report {
			tp := protocol.TopicPartition{Topic: fork.Topic, Partition: fork.Partition}
			if replicas[tp] == nil {
				replicas[tp] = map[int32]mirrorstatus.Fork{}
			}
			replicas[tp][r.Broker] = fork
		}
	}
	var waiting Obstacles // the partitions whose reports are incomplete
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if t.State != mirrorconfig.Following || p.State != mirrorstatus.Diverged {
				continue
			}
			tp := protocol.TopicPartition{Topic: t.Name, Partition: p.Partition}
			fork, err := f.forkOf(tp, p.LeaderEpoch, replicas[tp])
			forks = append(forks, fork)
			if err != nil {
				waiting.add(tp.String(), "%v", err)
			}
		}
	}
	if askErr != nil {
		return forks, askErr
	}
	return forks, waiting.Err()
}

// forkOf combines the reports of a partition's replicas, by broker, into its fork. An error means that a report is still
// missing.
func (f *Follow) forkOf(tp protocol.TopicPartition, leaderEpoch int32, replicas map[int32]mirrorstatus.Fork) (Fork, error) {
	// Find the report of the current leader. This placeholder remains if there is none.
	leader := mirrorstatus.Fork{Error: "its leader has not searched for the fork yet"}
	for _, r := range replicas {
		if r.Leader && r.LeaderEpoch == leaderEpoch {
			leader = r
		}
	}
	fork := Fork{TopicPartition: tp, Offset: leader.Offset, End: leader.End, InGaps: leader.InGaps, Refusal: leader.Refusal}
	if leader.Error != "" {
		return fork, errors.New(leader.Error)
	}
	for _, id := range leader.Replicas {
		switch r, reported := replicas[id]; {
		case fork.Refusal != "": // already decided
		case fork.IsOnlyGap(): // no record can have replaced another
		case !reported && f.Discard:
			// The user wants to truncate, but this broker has not said how far its replica is compacted.
			return fork, fmt.Errorf("--discard needs all replicas, and broker %d does not report on its own; "+
				"start it, or move the replica away", id)
		case r.Compacted > fork.Offset:
			// Compaction may have removed a key's record below the fork in favour of one above it. A truncation would lose both.
			fork.Refusal = "the cleaner may have passed the fork, and replaced older records by later ones"
		}
	}
	return fork, nil
}

// Unresolved returns what keeps the topics from following, with advice for the user. m and forks are the results of
// Follow.Compare. It recommends --discard only for topics in which no fork has a Refusal.
func (m *Mirror) Unresolved(forks []Fork) (all Obstacles) {
	explained := map[string]bool{} // the partitions with a fork; their general obstacles from notFollowing are left out
	refused := map[string]bool{}   // the topics that cannot be truncated
	for _, f := range forks {
		explained[f.String()] = true
		if f.Refusal != "" {
			refused[f.Topic] = true
			all.addLasting(f.String(), "%s; save its records, and delete the topic to copy it again", f.Refusal)
		}
	}
	for _, f := range forks {
		if !refused[f.Topic] {
			all.addLasting(f.String(), "the logs differ; save the records that only this cluster has, "+
				"and repeat the command with --discard --yes")
		}
	}
	others := slices.DeleteFunc(m.notFollowing(), func(o Obstacle) bool { return explained[o.Subject] })
	stillDiscarding := m.truncationObstacles() // topics whose truncation was begun, but not finished
	return slices.Concat(all, stillDiscarding, others)
}
