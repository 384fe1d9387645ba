package yield

import (
	"testing"
	"time"
)

const testPause = 500 * time.Microsecond

func TestKernelTimersAreReused(t *testing.T) {
	for range 2 * len(kernelTimers) {
		began := time.Now()
		if ok, took := awaitKernelTimer(testPause), time.Since(began); !ok || took < testPause {
			t.Fatalf("the wait returned %v after %v", ok, took)
		}
	}
	if awaitKernelTimer(0) {
		t.Error("an empty pause has used a timer")
	}
}

func TestPauseWithoutAFreeKernelTimer(t *testing.T) {
	for i := range kernelTimers {
		kernelTimers[i].mu.Lock()
		t.Cleanup(kernelTimers[i].mu.Unlock)
	}
	began := time.Now()
	Pause(testPause)
	if took := time.Since(began); took < testPause {
		t.Errorf("the pause took only %v", took)
	}
}

// No other test uses the second timer.
func TestPauseOpensTheNextFreeKernelTimer(t *testing.T) {
	kernelTimers[0].mu.Lock()
	defer kernelTimers[0].mu.Unlock()
	Pause(testPause)
	if kernelTimers[1].file == nil {
		t.Error("the pause has not opened the second timer")
	}
}
