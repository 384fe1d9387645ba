package cleaner

import (
	"testing"

	"github.com/gracchus-mq/gracchus/internal/sys/yield"
)

// Each step of a compaction offers the processor to the threads of requests.
func TestPassYields(t *testing.T) {
	var p pass
	if err := p.account(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	if p.work == (yield.Work{}) {
		t.Error("the pass has not yielded")
	}
}
