package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestProduceToANameThatCollides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		succeed(t, "", "topic", "create", "a.b")
		got := run(t, "tea\n", "produce", "a_b")
		if got.code != exit.NotFound || !strings.Contains(got.err, "collides with that of another topic") {
			t.Errorf("exit code %d and %q, want %d and the cause", got.code, got.err, exit.NotFound)
		}
	})
}
