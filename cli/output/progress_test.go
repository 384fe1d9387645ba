package output

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

func TestProgressInAPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		ctx, erase := ShowProgress(t.Context(), &out)
		progress.Report(ctx, progress.Step{What: "quick work"})
		erase()
		for range progress.Chunks(ctx, "reading", make([]int, 9), 1) {
			time.Sleep(3 * time.Second)
		}
		erase()
		time.Sleep(time.Minute)
		erase()
		if want := "reading: 4 of 9\nreading: 8 of 9\n"; out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}
