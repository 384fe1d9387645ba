package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// A broker that starts on a copy of a running broker's log directories finds its ZooKeeper session
// there, and must not close it.
func TestStartOnACopyInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const zookeeper = "127.0.0.1:2181"
		first := simulator.NewHost()
		defer simulator.Stop(t, first.Start(t, map[string]string{"gracchus.zookeeper.listen": zookeeper}))
		properties := map[string]string{"broker.id": "2", "zookeeper.connect": zookeeper, "listeners": "PLAINTEXT://127.0.0.1:9093"}
		original := first.Neighbour()
		live := original.Start(t, properties)
		defer simulator.Stop(t, live)
		session, epoch := live.Parts().ZK.Session().SessionID(), live.Parts().Registration.Epoch()

		copied := original.AfterKill(t) // the disk as it is now; nothing was killed
		env := copied.Env()
		env.FileID = func(path string) (string, error) { return "copy of " + path, nil }
		properties["log.dirs"], properties["listeners"] = "/a,/b", "PLAINTEXT://127.0.0.1:9094"
		b := simulator.NewBroker(t, env, properties)
		if err := b.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "broker id 2 is in use") {
			t.Errorf("a broker started on copied directories: error %v, want one that says that the id is in use", err)
		}
		if now := live.Parts().ZK.Session().SessionID(); now != session || live.Parts().Registration.Epoch() != epoch {
			t.Errorf("the session of the running broker changed from %v to %v, its epoch from %d to %d", session, now, epoch, live.Parts().Registration.Epoch())
		}
	})
}
