package cleaner

import (
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestGapTakesNoRoomInTheKeyMap(t *testing.T) {
	log := openLog(t, vfstest.NewMem(), "t", compacted(nil))
	if err := log.AppendGap(3_000_000_000, 0); err != nil {
		t.Fatal(err)
	}
	fill(t, log)
	c := newCleaner(Config{}, nil, log)
	next, found := c.choose(t.Context(), time.Now())
	if !found {
		t.Fatal("the log needs no compaction")
	}
	p := newPass(next, settings()(), &c.compactor.rate, time.Now())
	if _, err := p.run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	if slots := len(p.keys.slots); slots > 100 {
		t.Errorf("the map has %d slots for a few records", slots)
	}
}
