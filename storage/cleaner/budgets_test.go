package cleaner

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestLogsWaitOnlyWhileAllThreadsAreBusy(t *testing.T) {
	for threads, want := range map[int]struct {
		full   int64
		waited time.Duration
	}{1: {2, 3 * time.Second}, 2: {0, 0}} {
		synctest.Test(t, func(t *testing.T) {
			var logs []*commitlog.Log
			for _, name := range []string{"a", "b", "c"} {
				log := openLog(t, vfstest.NewMem(), name, compacted(nil))
				fill(t, log)
				logs = append(logs, log)
			}
			c := newCleaner(Config{Compaction: settings(func(c *config.Cleaner) { c.Threads = threads })}, nil, logs...)
			for c.CompactNext(t.Context()) {
				time.Sleep(time.Second)
			}
			if u := c.Budgets()[0]; u.Full != want.full || u.Waited != want.waited || u.Used != 0 {
				t.Errorf("with %d threads, the usage is %+v, want %+v", threads, u, want)
			}
			if u := c.Budgets()[1]; u.Full != 0 {
				t.Errorf("all keys have fitted, and the usage is %+v", u)
			}
		})
	}
}
