package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const grown = "grown MB"

func ConnectionsOnce(b *runner.Bench, addr string, pid int) (values results.Values, err error) {
	open := make([]*wire.Conn, 0, b.Scale.Connections)
	defer func() {
		for _, w := range open {
			err = errors.Join(err, w.Close())
		}
	}()
	another := func() error {
		w, err := wire.Dial(addr)
		if err == nil {
			open = append(open, w)
		}
		return err
	}
	for range 20 { // a broker allocates some things for its first connections only
		if err := another(); err != nil {
			return nil, err
		}
	}
	time.Sleep(b.Scale.Idle / 2)
	before, err := process.MemoryOf(pid)
	if err != nil {
		return nil, err
	}
	for range b.Scale.Connections - len(open) {
		if err := another(); err != nil {
			return nil, fmt.Errorf("connection %d: %w", len(open)+1, err)
		}
	}
	values, err = process.IdleFor(b.Scale.Idle, pid)
	if err != nil {
		return nil, err
	}
	after, err := process.MemoryOf(pid)
	if err != nil {
		return nil, err
	}
	more := float64(after.Resident - before.Resident)
	values[grown], values[results.GrownPerConnection] = more/1e6, more/1e3/float64(b.Scale.Connections)
	values[results.Resident], values[results.Peak] = float64(after.Resident)/1e6, float64(after.Peak)/1e6
	return values, nil
}
