package admin

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// Each attempt reads a large cluster in steps, and so moves the deadline, before it finds no coordinator.
func TestProgressOfAttemptsDoesNotProlongTheWaitForACoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := progress.WithTimeout(t.Context(), time.Second)
		defer cancel()
		attempts := 0
		err := AwaitCoordinator(ctx, func() error {
			attempts++
			if attempts == 100 {
				return nil
			}
			progress.Report(ctx, progress.Step{What: "reading settings"})
			return kerr.CoordinatorNotAvailable
		})
		if !errors.Is(err, kerr.CoordinatorNotAvailable) || attempts < 10 {
			t.Errorf("after %d attempts: %v", attempts, err)
		}
	})
}
