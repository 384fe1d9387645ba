package tiering

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

func TestPacer(t *testing.T) {
	for _, c := range []struct {
		name      string
		producers bool
		uploaders int
		growth    int64
		want      time.Duration
	}{
		{"producers", true, 2, 24, uploadRule.MinPause},
		{"no producers", false, 2, 0, 0},
		{"all uploaders are busy", true, 1, 0, 0},
		{"the partition grows fast", true, 2, 25, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			end, uploaders := int64(500), budget.NewSlots(c.uploaders)
			uploaders.Take()
			var producers pacing.Producers
			if c.producers {
				producers.Note()
			}
			pause := uploadPause(t.Context(), &remote.Segment{Start: 100, End: 199}, func() int64 { return end }, uploaders, &producers)
			end += c.growth
			for range 2 {
				began := time.Now()
				pause()
				pause() // within the same step
				if got := time.Since(began); got != c.want {
					t.Errorf("%s: paused for %v, want %v", c.name, got, c.want)
				}
				time.Sleep(uploadRule.StepTime)
			}
		})
	}
}
