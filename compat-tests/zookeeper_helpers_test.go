package compat

import (
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
)

// quietZK discards the log of the ZooKeeper client.
type quietZK struct{}

func (quietZK) Printf(string, ...any) {}

// zooKeeperAdmin may do everything in a ZooKeeper that securedZooKeeper has started.
const zooKeeperAdmin = "super:admin secret"

// dialZooKeeper returns a client and the path of the cluster.
func dialZooKeeper(t *testing.T, connect string) (*zk.Conn, string) {
	t.Helper()
	servers, chroot, _ := strings.Cut(connect, "/")
	conn, _, err := zk.Connect(strings.Split(servers, ","), 10*time.Second, zk.WithLogger(quietZK{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	if err := conn.AddAuth("digest", []byte(zooKeeperAdmin)); err != nil {
		t.Fatal(err)
	}
	return conn, "/" + chroot
}

// waitForSession waits until no broker is registered. Kafka does not start while the session of
// a killed broker still exists.
func waitForSession(t *testing.T, connect string) {
	t.Helper()
	conn, root := dialZooKeeper(t, connect)
	defer conn.Close()
	poller.Until(t, "no broker is registered", func() bool {
		there, _, err := conn.Exists(root + "/brokers/ids/1")
		if err != nil {
			t.Fatal(err)
		}
		return !there
	})
}
