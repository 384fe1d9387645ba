package review

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestRolesAreRequestedAfterAFailedRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		zk, err := session.New(session.Config{Servers: []string{"zk:2181"}, Dial: zkmetatest.Embedded(t).Dial, MaxInFlight: 100})
		must(err)
		must(zk.Start(ctx))
		defer zk.Stop(ctx)
		create := func(path string, data []byte) {
			_, err := zk.Do1(ctx, currentSession, session.Create(path, data, session.Persistent))
			must(err)
		}
		create(Path, Encode(Root{}))
		create(TopicsPath, nil)
		create(BrokersPath, nil)
		create(ReportsPath, nil)
		create(ReportPath("t", 1), Encode(Report{Strays: map[int32]Reason{0: OtherID}, Discard: true}))
		m, err := Open(ctx, Config{BrokerID: 1, Logger: slog.New(slog.DiscardHandler)}, zkmeta.New(zk))
		must(err)
		requests := 0
		hooks := Hooks{Delete: func([]protocol.TopicPartition) error { return nil }, ResendRoles: func() { requests++ }}

		m.reading.Take() // Refresh waits for this lock until it times out
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := m.deleteDiscarded(limited, hooks); !errors.Is(err, context.DeadlineExceeded) || requests != 0 {
			t.Fatalf("the first attempt has made %d requests: %v", requests, err)
		}
		m.reading.Release()

		for range 2 {
			must(m.Refresh(ctx))
			must(m.deleteDiscarded(ctx, hooks))
			if requests != 1 {
				t.Fatalf("the roles were requested %d times", requests)
			}
		}
	})
}
