package compat

import (
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// The archives of format 19 in the folder mirrorFormats are those of format 18 after the migration of their old mirror. The previous
// release must open them too.
//
// To record archives, run TestDataOfMigratedMirror. Set GRACCHUS_BINARY to the binary of that release and RECORD_FORMAT to 19.
func TestDataOfMigratedMirror(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"stopped", "killed"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			format := harness.FromEnvironment(t, "RECORD_FORMAT", 0)
			if format > 0 {
				recordMigratedMirror(t, format, state)
			}
			dir := unpackFormat(t, filepath.Join(mirrorFormats, "19-"+state+".tar.gz"))
			expectZnodes(t, filepath.Join(dir, "standby", "logs"), []storedZnode{
				{"/config/brokers/<default>", `"gracchus.note.mirror.main.retention.ms":"1000"`},
				{"/config/brokers/<default>", `"gracchus.note.mirror.main.retention.bytes":"1"`},
			})
			for _, binary := range []string{harness.Binary(t), harness.Previous(t)} {
				p := startMirrorPairOf(t, binary, dir)
				p.checkEarlierRules()
				p.checkCopies()
				p.stop()
			}
		})
	}
}

func recordMigratedMirror(t *testing.T, format int, state string) {
	dir := unpackFormat(t, filepath.Join(mirrorFormats, "18-"+state+".tar.gz"))
	p := startMirrorPair(t, dir)
	killed := state == "killed"
	if killed {
		p.standby.Kill()
		p.main.Kill()
	} else {
		p.stop()
	}
	packFormat(t, dir, mirrorFormats, format, killed)
}
