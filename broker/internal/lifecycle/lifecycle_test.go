package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/internal/health"
)

// recorder is a part that records its calls, each with the state of the broker.
type recorder struct {
	name    string
	calls   *[]string
	monitor *health.Monitor
}

func (r *recorder) record(call string) error {
	*r.calls = append(*r.calls, fmt.Sprintf("%s %s in state %d", call, r.name, r.monitor.State()))
	return nil
}

func (r *recorder) Start(context.Context) error { return r.record("start") }

func (r *recorder) Stop(context.Context) error { return r.record("stop") }

// After a failed start, the phases before it drain and then stop, the last one first. A part is looked up
// when its phase runs, and one that was never built is not stopped.
func TestOrderOfPhases(t *testing.T) {
	var calls []string
	var first, second, off *recorder
	monitor, broken := health.New(), errors.New("broken")
	build := func(context.Context) error {
		first, second = &recorder{"first", &calls, monitor}, &recorder{"second", &calls, monitor}
		return nil
	}
	l := Runner{Logger: slog.New(slog.DiscardHandler), Health: monitor, Phases: []Phase{
		{Name: "build", Start: build, Stop: StopOf(&off)},
		{Name: "first", Start: StartOf(&first), Drain: func(context.Context) error { return first.record("drain") }, Stop: StopOf(&first), StopState: health.HandingOver},
		{Name: "second", Start: StartOf(&second), Stop: StopOf(&second), State: health.Recovering},
		{Name: "third", Start: func(context.Context) error { return broken }, Stop: StopOf(&second)},
	}}
	if err := l.Start(t.Context()); !errors.Is(err, broken) || err.Error() != "third: broken" {
		t.Errorf("error %q, want that of the third phase", err)
	}
	want := []string{"start first in state 1", "start second in state 2", "drain first in state 6", "stop second in state 7", "stop first in state 6"}
	if !slices.Equal(calls, want) {
		t.Errorf("calls %q, want %q", calls, want)
	}
}
