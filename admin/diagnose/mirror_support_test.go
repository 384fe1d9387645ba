package diagnose

import (
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

func TestMirrorSupport(t *testing.T) {
	for state, want := range map[mirrorconfig.State]Level{
		mirrorconfig.Following:   Failure,
		mirrorconfig.Fenced:      Failure,
		mirrorconfig.Discarding:  Failure,
		mirrorconfig.Drill:       Failure,
		mirrorconfig.DrillEnding: Failure,
		mirrorconfig.Promoted:    Warning,
	} {
		t.Run(string(state), func(t *testing.T) {
			support := MirrorSupport{States: map[string]mirrorconfig.State{"t": state}}
			if got := support.Problems(); len(got) > 0 {
				t.Errorf("all brokers have the feature: got %+v", got)
			}
			support.Lacking = []int32{2}
			got := support.Problems()
			if len(got) != 1 {
				t.Fatalf("got %+v, want one problem", got)
			}
			if got[0].Level != want {
				t.Errorf("got the level %q, want %q", got[0].Level, want)
			}
			if !strings.Contains(got[0].What, "broker 2") {
				t.Errorf("%q does not name the broker", got[0].What)
			}
			if !slices.Equal(got[0].Affected, []string{"t"}) {
				t.Errorf("got the topics %v, want t", got[0].Affected)
			}
		})
	}
}
