package txn

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

func TestTimeoutIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines coordinatortest.Lines
		l, x := newLeader(t, func(c *Config) { c.Logger = lines.Logger() })
		defer l.stop()
		pid, epoch := l.producer(x)
		is(t, "add", <-l.add(x, pid, epoch, "t-0", "t-1"), nil)
		time.Sleep(5 * time.Minute)
		want := []string{`level=INFO msg="aborting a transaction that has timed out; its producer is fenced" transactional_id=` + x +
			` producer=1000 epoch=0 timeout=1m0s open=1m10s partitions=2 first="[t-0 t-1]"`}
		if got := lines.Take(); !slices.Equal(got, want) {
			t.Errorf("the log has %q, want %q", got, want)
		}

		// Clients choose the number and the length of their ids.
		l.leads(0, 5)
		synctest.Wait()
		for i := range loglimit.Lines + 7 {
			id := fmt.Sprint(strings.Repeat("x", 10_000), i)
			pid, epoch := l.producer(id)
			is(t, "add", <-l.add(id, pid, epoch, "t-0"), nil)
		}
		time.Sleep(5 * time.Minute)
		got := lines.Take()
		counted := 0
		for _, line := range got {
			if _, n, ok := strings.Cut(line, `too many" lines=`); ok {
				var suppressed int
				fmt.Sscan(n, &suppressed)
				counted += suppressed
			} else if len(line) > 500 {
				t.Fatalf("a line of %d bytes", len(line))
			}
		}
		if counted != 7 {
			t.Errorf("%d lines count %d suppressed ones, want 7", len(got), counted)
		}
	})
}
