package replica

import (
	"testing"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// The follower has the offsets 0 to 8, and has once known that 6 are committed.
func TestFollowerSetsCommittedRecordsAside(t *testing.T) {
	for name, test := range map[string]struct {
		truncate func(*replicator, *role) error
		end      int64
		setAside bool
	}{
		"an uncommitted tail": {func(c *replicator, r *role) error { return c.applyDivergence(r, Divergence{0, 6}) }, 6, false},
		"divergence":          {func(c *replicator, r *role) error { return c.applyDivergence(r, Divergence{0, 3}) }, 3, true},
		"an empty leader":     {func(c *replicator, r *role) error { return c.applyOffsetReset(r, 0, 0) }, 0, true},
		"retention":           {func(c *replicator, r *role) error { return c.applyOffsetReset(r, 20, 30) }, 20, false},
		"the tail of a log in doubt": {func(c *replicator, r *role) error {
			c.shared.doubts.store.Doubts.NoteMissing(c.roleState.tp, true)
			return c.applyDivergence(r, Divergence{0, 6})
		}, 6, true},
		"a mirror discards": {func(c *replicator, r *role) error {
			cfg := *r.log.Config()
			cfg.MirrorState = string(mirrorconfig.Discarding)
			r.log.SetConfig(&cfg)
			return c.applyDivergence(r, Divergence{0, 3})
		}, 3, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			p, r := w.follows(0)
			for i, highWatermark := range []int64{3, 6, 0} {
				offset := int64(3 * i)
				if err := p.replicator.applyFetched(r, offset, fetchedData{records: leadersBatch(t, offset, 0, 3), highWatermark: highWatermark}); err != nil {
					t.Fatal(err)
				}
			}
			if err := test.truncate(&p.replicator, r); err != nil || r.log.EndOffset() != test.end {
				t.Fatalf("the log ends at %d, error %v; want %d", r.log.EndOffset(), err, test.end)
			}
			files := w.store.Directories.AsideFiles()
			if test.setAside != (len(files) > 0) || test.setAside && (files[0].First != test.end || files[0].Last != 8) {
				t.Errorf("set aside: %+v", files)
			}
		})
	}
}
