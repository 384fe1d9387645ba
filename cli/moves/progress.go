package moves

import (
	"context"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Progress says how far the running moves are.
type Progress struct {
	Moves     []RunningMove `json:"moves"`
	BytesLeft int64         `json:"bytesLeft"`
	// WaitingFor has the brokers that moves need, and that do not run.
	WaitingFor []int32 `json:"waitingFor"`
	// NoRoom has the brokers that have less free space than they still have to fetch.
	NoRoom []int32 `json:"noRoom"`
}

// RunningMove is a move with the bytes that its new replicas lack.
type RunningMove struct {
	plan.Move
	BytesLeft int64 `json:"bytesLeft"`
}

// Progress returns the moves that run now.
func (c Cluster) Progress(ctx context.Context) (Progress, error) {
	running, err := c.RunningMoves(ctx)
	noMoves := progressOf(nil, nil)
	if err != nil {
		return noMoves, err
	}
	if len(running) == 0 {
		return noMoves, nil
	}
	s, err := c.Read(ctx)
	if err != nil {
		return Progress{}, err
	}
	return progressOf(s, running), nil
}

// progressOf compares the size of each moving partition with the sizes of its replicas that are not in sync yet.
// s may be nil if no move runs.
func progressOf(s *State, running []plan.Move) Progress {
	all := Progress{Moves: []RunningMove{}, WaitingFor: []int32{}, NoRoom: []int32{}} // JSON prints [], and not null
	lacks := map[*Broker]int64{}                                                      // the bytes that each broker still has to fetch
	for _, m := range running {
		r := RunningMove{Move: m}
		if p := s.partition(m.ID); p != nil {
			r.Bytes = p.Bytes * int64(len(m.Added()))       // the total to fetch: the partition's size for each new replica
			for _, id := range lists.Without(m.To, p.ISR) { // the target replicas that are not in sync, whether new or not
				if b := s.Broker(id); b != nil {
					transferred, _ := b.size(m.ID)
					r.BytesLeft += max(p.Bytes-transferred, 0)
					lacks[b] += max(p.Bytes-transferred, 0)
				} else if slices.Contains(m.Added(), id) {
					r.BytesLeft += p.Bytes // the broker is down and reports no size, so assume that its new replica is empty
				}
			}
			needed := m.To    // the brokers that must run for the move to end
			if p.Leader < 0 { // nothing is replicated until a member of the ISR returns and leads
				needed = slices.Concat(m.To, p.ISR)
			}
			for _, id := range needed {
				if s.Broker(id) == nil && !slices.Contains(all.WaitingFor, id) {
					all.WaitingFor = append(all.WaitingFor, id)
				}
			}
		}
		all.Moves = append(all.Moves, r)
		all.BytesLeft += r.BytesLeft
	}
	for b, bytes := range lacks {
		spaceIsKnown := b.Err == nil && b.Free >= 0
		if spaceIsKnown && bytes > b.Free {
			all.NoRoom = append(all.NoRoom, b.ID)
		}
	}
	slices.Sort(all.NoRoom)
	slices.Sort(all.WaitingFor)
	return all
}

// Follow reports the progress until no move runs. It survives the loss of brokers, and gives up if the cluster has no
// controller for the whole timeout.
func (c Cluster) Follow(ctx context.Context, report func(Progress)) error {
	return c.follow(ctx, report, func() (Progress, error) { return c.Progress(ctx) })
}

// follow calls the function look until no move runs. The pauses grow by a quarter each time. They begin short, so that the end
// of a small move is noticed quickly.
func (c Cluster) follow(ctx context.Context, report func(Progress), look func() (Progress, error)) error {
	wait := 50 * time.Millisecond
	for {
		var p Progress
		began := time.Now()
		err := c.retry(ctx, func() (err error) {
			p, err = look()
			return err
		})
		if err != nil {
			return err
		}
		if len(p.Moves) == 0 {
			return nil
		}
		report(p)
		// In a large cluster the requests are slow. Pause as long as they took, up to 5 seconds, so as not to keep the brokers busy.
		pause := max(wait, min(time.Since(began), 5*time.Second))
		if err := async.Sleep(ctx, pause); err != nil {
			return err
		}
		wait = min(wait+wait/4, 2*time.Second)
	}
}
