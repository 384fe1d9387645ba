package web

import (
	"io"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

// A scrape pauses after each step while producers are active. A slow machine only makes the pauses longer.
func TestScrapeGivesWayToProducers(t *testing.T) {
	const steps = 100
	var producers pacing.Producers
	step := make([]byte, pacing.Transfer.StepBytes)
	s := &scrape{to: io.Discard, begun: time.Now(), producers: &producers}
	for range steps {
		producers.Note()
		if _, err := s.Write(step); err != nil {
			t.Fatal(err)
		}
	}
	if took, pauses := time.Since(s.begun), steps*pacing.Transfer.MinPause; took < pauses {
		t.Errorf("%d steps took %v, which is less than their pauses of %v", steps, took, pauses)
	}
}
