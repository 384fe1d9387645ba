package mirrorconfig

import "testing"

func TestOwnRetentionAppliesOnlyWhileATopicFollows(t *testing.T) {
	mirrors := map[string]string{Setting("own", "config.retention.bytes"): "1", Setting("plain", "config.local.retention.ms"): "1"}
	for _, state := range []State{Following, Stopping, Discarding, DrillStarting, Drill, DrillEnding, Promoted, Fenced} {
		for _, mirror := range []string{"own", "plain"} {
			want := state == Promoted || state == Fenced || state == Following && mirror == "own"
			if got := (Topic{Mirror: mirror, State: state}).AppliesRetention(mirrors); got != want {
				t.Errorf("%s of the mirror %s: got %t", state, mirror, got)
			}
		}
	}
}
