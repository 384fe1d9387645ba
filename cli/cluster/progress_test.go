package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/cli/moves"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

func TestParseThrottle(t *testing.T) {
	for text, want := range map[string]int64{"off": 0, "50MB": 50e6, "1.5 gb/s": 1.5e9, "2MiB": 2 << 20, "4096": 4096, "10k": 10e3, "50": -1, "-1MB": -1, "MB": -1, "5bb": -1, "nan": -1, "": -1} {
		if got, err := parseThrottle(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q is %d, %v; want %d", text, got, err, want)
		}
	}
}

func TestProgressShowsTheTimeLeft(t *testing.T) {
	var out strings.Builder
	view, start := newMoveView(&out, []plan.Move{{Bytes: 60e6}, {Bytes: 40e6}}), time.Now()
	view.show(start, moves.Progress{Moves: make([]moves.RunningMove, 2), BytesLeft: 100e6})
	view.show(start.Add(20*time.Second), moves.Progress{Moves: make([]moves.RunningMove, 1), BytesLeft: 60e6})
	if want := "1 of 2 partitions moved, 40.0 MB of 100.0 MB copied, 2.0 MB/s, 31s left\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("the progress is %q, want %q", out.String(), want)
	}
}

func TestProgressNamesABrokerWithoutRoomOnce(t *testing.T) {
	var out strings.Builder
	view := newMoveView(&out, nil)
	for _, full := range [][]int32{{3}, nil, {3}} {
		view.show(time.Now(), moves.Progress{NoRoom: full})
	}
	if strings.Count(out.String(), "no room for the rest of the moves on broker 3") != 1 {
		t.Errorf("the progress is %q", out.String())
	}
}
