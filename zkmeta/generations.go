package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// GenerationsPath has a child for each broker, with the generations of its log directories. A generation is a number that rises while
// the broker uses a directory. If a directory has a lower one than ZooKeeper at a start, it was set back to an older state.
const GenerationsPath = "/gracchus_generations"

func generationsPath(broker int32) string { return fmt.Sprint(GenerationsPath, "/", broker) }

// Generations is what ZooKeeper remembers about the disks of a broker.
type Generations struct {
	Directories map[string]int64            // the generations by the ids of the log directories
	Bounds      *replicastatus.OffsetBounds // nil if they are unknown
}

// Generations reads them. A missing or unreadable znode gives the zero value.
func (s *Brokers) Generations(ctx context.Context, broker int32) (Generations, error) {
	path := generationsPath(broker)
	r, err := s.doOne(ctx, session.Get(path, nil))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return Generations{}, fmt.Errorf("read %s: %w", path, err)
	}
	if generations, err := decode(path, r.Data, readGenerations); err == nil {
		return generations, nil
	}
	return Generations{}, nil
}

func readGenerations(r reader) Generations {
	r.version(1, 1)
	g := Generations{Directories: field[map[string]int64](r, "directories")}
	if bounds := fieldOr[[]byte](r, "offset_bounds", nil); len(bounds) == len(g.Bounds) {
		g.Bounds = (*replicastatus.OffsetBounds)(bounds)
	}
	return g
}

// SetGenerations replaces them.
func (s *Brokers) SetGenerations(ctx context.Context, broker int32, g Generations) error {
	members := map[string]any{"version": 1, "directories": g.Directories}
	if g.Bounds != nil {
		members["offset_bounds"] = g.Bounds[:]
	}
	data, err := encodeJSON(members)
	if err != nil {
		return err
	}
	path := generationsPath(broker)
	_, err = s.doOne(ctx, session.Set(path, data, session.AnyVersion))
	if errors.Is(err, session.ErrNoNode) {
		err = s.createRecursive(ctx, path, data)
	}
	if firstAttemptSucceeded := errors.Is(err, session.ErrNodeExists); err != nil && !firstAttemptSucceeded {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
