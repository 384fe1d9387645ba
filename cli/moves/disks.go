package moves

import (
	"context"
	"fmt"
	"slices"
	"strings"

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
	Begun     bool   `json:"begun"` // the broker has a copy in To
}

// DiskMoves returns the moves that the chosen replicas of a broker need to be in a log directory and only there. free
// is the free space there, or -1.
func (c Cluster) DiskMoves(ctx context.Context, broker int32, chosen func(plan.ID) bool, dir string) (all []DiskMove, free int64, err error) {
	dirs, err := c.logDirs(ctx, broker)
	if err != nil {
		return nil, 0, err
	}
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
	type log struct {
		dir   string
		bytes int64
	}
	current, future := map[plan.ID]log{}, map[plan.ID]log{}
	for _, d := range dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if id := (plan.ID{Topic: t.Topic, Partition: p.Partition}); p.IsFuture {
					future[id] = log{d.Dir, p.Size}
				} else if chosen(id) {
					current[id] = log{d.Dir, p.Size}
				}
			}
		}
	}
	all = []DiskMove{}
	for id, now := range current {
		m := DiskMove{ID: id, From: now.dir, To: dir}
		next, moving := future[id]
		if now.dir != dir {
			m.Bytes, m.BytesLeft, m.Begun = now.bytes, now.bytes, next.dir == dir
			if m.Begun {
				m.BytesLeft = max(now.bytes-next.bytes, 0)
			}
		}
		if now.dir != dir || moving {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b DiskMove) int { return a.Compare(b.ID) })
	return all, dirs[at].UsableBytes, nil
}

// StartDiskMoves gives moves with the same target to their broker.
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

// FollowDiskMoves reports the progress until the chosen replicas are in a log directory.
func (c Cluster) FollowDiskMoves(ctx context.Context, broker int32, chosen func(plan.ID) bool, dir string, report func(Progress)) error {
	return c.follow(ctx, report, func() (p Progress, err error) {
		moves, _, err := c.DiskMoves(ctx, broker, chosen, dir)
		for _, m := range moves {
			if m.From != m.To && !m.Begun {
				return p, fmt.Errorf("broker %d does not move %s any more: the move was cancelled, or has failed; see the broker's log", broker, m.ID)
			}
			p.Moves, p.BytesLeft = append(p.Moves, RunningMove{plan.Move{ID: m.ID, Bytes: m.Bytes}, m.BytesLeft}), p.BytesLeft+m.BytesLeft
		}
		return p, err
	})
}
