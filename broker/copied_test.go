package broker

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/config"
)

// A broker that starts on a copy of a running broker's log directories finds its ZooKeeper session
// there, and must not close it.
func TestStartOnACopyInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const zookeeper = "127.0.0.1:2181"
		first := newHost()
		defer stop(t, first.start(t, map[string]string{"gracchus.zookeeper.listen": zookeeper}))
		properties := map[string]string{"broker.id": "2", "zookeeper.connect": zookeeper, "listeners": "PLAINTEXT://127.0.0.1:9093"}
		original := first.neighbour()
		live := original.start(t, properties)
		defer stop(t, live)
		session, epoch := live.parts.zk.Session().SessionID(), live.parts.registration.Epoch()

		copied := original.kill(t) // the disk as it is now; nothing was killed
		env := copied.env()
		env.FileID = func(path string) (string, error) { return "copy of " + path, nil }
		properties["log.dirs"], properties["listeners"] = "/a,/b", "PLAINTEXT://127.0.0.1:9094"
		settings, _, err := config.Parse(properties)
		if err != nil {
			t.Fatal(err)
		}
		b, err := New(settings, env)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "broker id 2 is in use") {
			t.Errorf("a broker started on copied directories: error %v, want one that says that the id is in use", err)
		}
		if now := live.parts.zk.Session().SessionID(); now != session || live.parts.registration.Epoch() != epoch {
			t.Errorf("the session of the running broker changed from %v to %v, its epoch from %d to %d", session, now, epoch, live.parts.registration.Epoch())
		}
	})
}
