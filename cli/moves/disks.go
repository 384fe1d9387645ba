package moves

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

// DiskMove moves a replica to another log directory of its broker. If From and To are equal, it cancels such a move.
type DiskMove struct {
	plan.ID
	From      string `json:"from"`
	To        string `json:"to"`
	Bytes     int64  `json:"bytes"`
	BytesLeft int64  `json:"bytesLeft"`
	Begun     bool   `json:"begun"` // the broker has a future log in To
}

// DiskMoves returns the moves that bring the chosen replicas of a broker into the log directory dir. If a chosen replica is in
// dir and is moving out of it, its DiskMove cancels that move. free is the free space in dir, or -1 if it is unknown.
func (c Cluster) DiskMoves(
	ctx context.Context, broker int32, chosen func(plan.ID) bool, dir string,
) (all []DiskMove, free int64, err error) {
	dirs, err := c.logDirs(ctx, broker)
	if err != nil {
		return nil, 0, err
	}
	return diskMoves(dirs, broker, chosen, dir)
}

func diskMoves(
	dirs []kmsg.DescribeLogDirsResponseDir, broker int32, chosen func(plan.ID) bool, dir string,
) (all []DiskMove, free int64, err error) {
	at := slices.IndexFunc(dirs, func(d kmsg.DescribeLogDirsResponseDir) bool { return d.Dir == dir && d.ErrorCode == 0 })
	if at < 0 {
		var working []string
		for _, d := range dirs {
			if d.ErrorCode == 0 {
				working = append(working, d.Dir)
			}
		}
		return nil, 0, fmt.Errorf("broker %d has no working log directory %s; it has %s", broker, dir, strings.Join(working, ", "))
	}
	current, future := replicaLogs(dirs)
	all = []DiskMove{}
	for id, original := range current {
		if !chosen(id) {
			continue
		}
		m := DiskMove{ID: id, From: original.dir, To: dir}
		futureLog, moving := future[id]
		switch {
		case original.dir != dir:
			m.Bytes = original.bytes
			m.BytesLeft = original.bytes
			m.Begun = futureLog.dir == dir
			if m.Begun {
				m.BytesLeft = max(original.bytes-futureLog.bytes, 0)
			}
			all = append(all, m)
		case moving: // the replica is in dir, but is moving out of it; m cancels that move
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b DiskMove) int { return a.Compare(b.ID) })
	return all, dirs[at].UsableBytes, nil
}

// replicaLog is the directory and size of a replica's log.
type replicaLog struct {
	dir   string
	bytes int64
}

// replicaLogs returns the logs that a broker uses, and the future logs that running moves are writing.
func replicaLogs(dirs []kmsg.DescribeLogDirsResponseDir) (current, future map[plan.ID]replicaLog) {
	current = map[plan.ID]replicaLog{}
	future = map[plan.ID]replicaLog{}
	for _, d := range dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				id := plan.ID{Topic: t.Topic, Partition: p.Partition}
				if p.IsFuture {
					future[id] = replicaLog{d.Dir, p.Size}
				} else {
					current[id] = replicaLog{d.Dir, p.Size}
				}
			}
		}
	}
	return current, future
}

// StartDiskMoves asks a broker to start moves. They must all have the same To, and be sorted by topic, as [Cluster.DiskMoves]
// returns them.
func (c Cluster) StartDiskMoves(ctx context.Context, broker int32, moves []DiskMove) error {
	if len(moves) == 0 {
		return nil
	}
	dir := kmsg.AlterReplicaLogDirsRequestDir{Dir: moves[0].To}
	for i, m := range moves {
		if i == 0 || moves[i-1].Topic != m.Topic {
			dir.Topics = append(dir.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: m.Topic})
		}
		t := &dir.Topics[len(dir.Topics)-1]
		t.Partitions = append(t.Partitions, m.Partition)
	}
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = append(req.Dirs, dir)
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, c.broker(broker))
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("broker %d refuses the move of %s-%d: %w", broker, t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}

// diskMoveGrace is how long a move must look failed before it is reported. A broker describes its log directories one after
// the other, so a replica that changes its directory at that moment may be missing from both.
const diskMoveGrace = 2 * time.Second

// FollowDiskMoves reports the progress until the replicas of started moves are in their target. It fails if a move
// ends in another way.
func (c Cluster) FollowDiskMoves(ctx context.Context, broker int32, started []DiskMove, report func(Progress)) error {
	if len(started) == 0 {
		return nil
	}
	var failingSince time.Time // since when diskProgress has failed without interruption; zero if it is not failing
	return c.follow(ctx, report, func() (Progress, error) {
		dirs, err := c.logDirs(ctx, broker)
		if err != nil {
			failingSince = time.Time{} // a failed request says nothing about the moves
			return Progress{}, err
		}
		p, err := diskProgress(dirs, broker, started)
		switch {
		case err == nil:
			failingSince = time.Time{}
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) > diskMoveGrace:
			err = permanentError{err}
		}
		return p, err
	})
}

// diskProgress returns the started moves that are not finished yet. It returns an error if a replica is gone, or if the broker
// has given up a move.
func diskProgress(dirs []kmsg.DescribeLogDirsResponseDir, broker int32, started []DiskMove) (p Progress, err error) {
	chosen := make(map[plan.ID]bool, len(started))
	for _, m := range started {
		chosen[m.ID] = true
	}
	moves, _, err := diskMoves(dirs, broker, func(id plan.ID) bool { return chosen[id] }, started[0].To)
	if err != nil {
		return p, err
	}
	current, _ := replicaLogs(dirs)
	for _, m := range started {
		if _, found := current[m.ID]; !found {
			return p, fmt.Errorf("broker %d has no replica of %s any more: it was deleted or reassigned, or its log directory has failed; "+
				"see the broker's log", broker, m.ID)
		}
	}
	for _, m := range moves {
		isCancellation := m.From == m.To // needs no future log in To
		if !isCancellation && !m.Begun {
			return p, fmt.Errorf("broker %d does not move %s any more: the move was cancelled, or has failed; see the broker's log", broker, m.ID)
		}
		p.Moves = append(p.Moves, RunningMove{plan.Move{ID: m.ID, Bytes: m.Bytes}, m.BytesLeft})
		p.BytesLeft += m.BytesLeft
	}
	return p, nil
}
