package zkmeta

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// GenerationsPath has a child for each broker, with the generations of its log directories. A generation is a number that rises while
// the broker uses a directory. If a directory has a lower one than ZooKeeper at a start, it was set back to an older state.
const GenerationsPath = "/gracchus_generations"

func generationsPath(broker int32) string { return fmt.Sprint(GenerationsPath, "/", broker) }

// Generations returns the generations of a broker's log directories, by their ids. A missing or unreadable znode has none.
func (s *Brokers) Generations(ctx context.Context, broker int32) (map[string]int64, error) {
	path := generationsPath(broker)
	r, err := s.doOne(ctx, session.Get(path, nil))
	if err != nil && !errors.Is(err, session.ErrNoNode) {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if generations, err := decode(path, r.Data, readGenerations); err == nil {
		return generations, nil
	}
	return map[string]int64{}, nil
}

func readGenerations(r reader) map[string]int64 {
	r.version(1, 1)
	return field[map[string]int64](r, "directories")
}

// SetGenerations replaces them.
func (s *Brokers) SetGenerations(ctx context.Context, broker int32, generations map[string]int64) error {
	data, err := encodeJSON(map[string]any{"version": 1, "directories": generations})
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
