package storage

import (
	"context"
	"errors"
	"slices"
	"testing"
)

func TestParallelStopsAtTheFirstCause(t *testing.T) {
	errCall, errStop := errors.New("the call has failed"), errors.New("the broker stops")
	for name, c := range map[string]struct {
		stop, fail error // what happens in the second call
		want       error
		wantCalls  []int
	}{
		"nothing happens":         {wantCalls: []int{1, 2, 3}},
		"a call fails":            {fail: errCall, want: errCall, wantCalls: []int{1, 2}},
		"the context ends":        {stop: errStop, want: errStop, wantCalls: []int{1, 2}},
		"it ends, then one fails": {stop: errStop, fail: errCall, want: errStop, wantCalls: []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			var calls []int
			err := parallel(ctx, 1, []int{1, 2, 3}, func(item int) error {
				calls = append(calls, item)
				if item != 2 {
					return nil
				}
				if c.stop != nil {
					cancel(c.stop)
				}
				return c.fail
			})
			if !errors.Is(err, c.want) {
				t.Errorf("error %v, want %v", err, c.want)
			}
			if !slices.Equal(calls, c.wantCalls) {
				t.Errorf("calls %v, want %v", calls, c.wantCalls)
			}
		})
	}
}
