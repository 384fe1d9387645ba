package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/cli/exit"
)

func TestNumberThatIsTooLargeForItsSetting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		useBroker(t)
		const limit = ", which takes at most 2147483647"
		const tooLarge = "10737418240 is out of range for segment.bytes" + limit
		refused(t, exit.Failed, tooLarge, "topic", "create", "orders", "--config", "segment.bytes=10GiB")
		const file = "topics:\n  orders:\n    config:\n      segment.bytes: 10GiB\n"
		if got := run(t, file, "apply", "-", "--execute"); !strings.Contains(got.err, tooLarge) {
			t.Errorf("apply: exit code %d and %q, want …%s…", got.code, got.err, tooLarge)
		}
		succeed(t, "", "topic", "create", "orders")
		refused(t, exit.Failed, tooLarge, "config", "alter", "topic", "orders", "--add-config", "segment.bytes=10GiB")
		refused(t, exit.Failed, "is out of range for log.segment.bytes"+limit,
			"config", "alter", "broker", "--default", "--add-config", "log.segment.bytes=10GiB")
		refused(t, exit.Failed, "is out of range for share.record.lock.duration.ms. This broker allows 15000 to 3600000",
			"config", "alter", "group", "workers", "--add-config", "share.record.lock.duration.ms=30d")
	})
}
