package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// If ZooKeeper cannot be reached, the start fails in time, also if a killed process has left a
// session to close.
func TestStartWithoutZooKeeperInBubble(t *testing.T) {
	const connect = `{"connect":"[nowhere:2181]","id":"1","password":"00"}`
	for name, predecessor := range map[string]string{"first start": "", "after a kill": connect} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := simulator.NewHost()
				if predecessor != "" {
					if err := h.Disk.MkdirAll("/a", 0o755); err != nil {
						t.Fatal(err)
					}
					if err := vfs.WriteFileAtomic(h.Disk, "/a/"+zookeeper.SessionFile, []byte(predecessor)); err != nil {
						t.Fatal(err)
					}
				}
				b := simulator.NewBroker(t, h.Env(), map[string]string{
					"broker.id": "1", "log.dirs": "/a", "zookeeper.connect": "nowhere:2181",
					"zookeeper.session.timeout.ms": "6000", "zookeeper.connection.timeout.ms": "9000",
				})
				began := time.Now()
				var err error
				failed := make(chan error, 1)
				go func() { failed <- b.Start(t.Context()) }()
				select {
				case err = <-failed:
				case <-time.After(time.Minute):
					t.Fatal("the start did not give up within a minute")
				}
				if err == nil || !strings.Contains(err.Error(), "nowhere:2181") {
					t.Errorf("start without ZooKeeper: error %v, want one that names nowhere:2181", err)
				}
				if err != nil && strings.Contains(err.Error(), "\n") {
					t.Errorf("the error has several lines: %v", err)
				}
				if took := time.Since(began); took > 10*time.Second {
					t.Errorf("the start gave up after %v, want at most 10s", took)
				}
			})
		})
	}
}
