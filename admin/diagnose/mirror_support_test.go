package diagnose

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

func TestMirrorSupport(t *testing.T) {
	for _, c := range []struct {
		state mirrorconfig.State
		other int16 // the level of broker 2
		want  Level
	}{
		{mirrorconfig.Following, 0, Failure},
		{mirrorconfig.Following, 1, ""},
		{mirrorconfig.Fenced, 0, Failure},
		{mirrorconfig.Fenced, 1, Failure},
		{mirrorconfig.Fenced, 2, ""},
		{mirrorconfig.Discarding, 1, Failure},
		{mirrorconfig.Drill, 2, Failure},
		{mirrorconfig.DrillEnding, 2, Failure},
		{mirrorconfig.Drill, 3, ""},
		{mirrorconfig.Promoted, 0, Warning},
		{mirrorconfig.Promoted, 1, ""},
	} {
		support := MirrorSupport{Levels: map[int32]int16{1: 3, 2: c.other}, States: map[string]mirrorconfig.State{"t": c.state}}
		var got Level
		for _, p := range support.Problems() {
			got += p.Level
			if !strings.Contains(p.What, "broker 2") || p.Affected[0] != "t" {
				t.Errorf("%+v lacks the broker or the topic", p)
			}
		}
		if got != c.want {
			t.Errorf("%s beside level %d: got %q, want %q", c.state, c.other, got, c.want)
		}
	}
	for level, want := range map[int16]int{2: 1, 3: 0} {
		keeping := MirrorSupport{Levels: map[int32]int16{1: 3, 2: level}, OwnRetention: []string{"old"}}
		if got := keeping.Problems(); len(got) != want {
			t.Errorf("an own retention beside level %d: got %+v", level, got)
		}
	}
	hidden := MirrorSupport{Levels: map[int32]int16{1: 0}, States: map[string]mirrorconfig.State{"t": mirrorconfig.NoState}}
	if got := hidden.Problems(); len(got) != 1 || got[0].Level != Failure {
		t.Errorf("a hidden state: got %+v, want a failure", got)
	}
}
