package replica

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
)

// silentLeader accepts connections, and never responds.
type silentLeader struct {
	Peers
	connections atomic.Int32
}

func (l *silentLeader) Connect(context.Context, int32) (net.Conn, error) {
	l.connections.Add(1)
	conn, _ := net.Pipe()
	return conn, nil
}

// A leader loses its power, and registers again before a controller has missed it. Its followers see only a new leader epoch.
func TestNewEpochEndsAnOverdueFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		leader := &silentLeader{}
		settings := config.Replication{FetchWait: 500 * time.Millisecond, SocketTimeout: 30 * time.Second}
		pool := newFetcherPool(self, func() int64 { return 1 }, settings, leader, slog.New(slog.DiscardHandler))
		pool.throttles = Throttles{}.orUnlimited()
		defer pool.tasks.Stop()
		w.follow(pool, "t", 0, 0)
		pool.start()

		for _, step := range []struct {
			what             string
			pause            time.Duration
			partition, epoch int32
			connections      int32
		}{
			{"a new epoch while the fetch may still wait", settings.FetchWait, 0, 1, 1},
			{"a new partition", 6 * time.Second, 1, 0, 1},
			{"a new epoch while the response is overdue", 0, 0, 2, 2},
			{"a new epoch on the new connection", 0, 1, 1, 2},
		} {
			time.Sleep(step.pause)
			w.follow(pool, "t", step.partition, step.epoch)
			synctest.Wait()
			if got := leader.connections.Load(); got != step.connections {
				t.Fatalf("after %s, the fetcher has opened %d connections, want %d", step.what, got, step.connections)
			}
		}
	})
}
