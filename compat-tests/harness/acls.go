package harness

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

type quietZooKeeper struct{}

func (quietZooKeeper) Printf(string, ...any) {}

// AllowHost writes ACLs to ZooKeeper that allow everything from one host. Somebody has to be allowed
// to create the first ACL through a broker.
func AllowHost(t TB, connect, host string) {
	t.Helper()
	server, root := splitConnect(connect)
	conn, _, err := zk.Connect([]string{server}, 10*time.Second, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	create := func(path string, data []byte, flags int32) {
		if _, err := conn.Create(path, data, flags, zk.WorldACL(zk.PermAll)); err != nil && !errors.Is(err, zk.ErrNodeExists) {
			t.Fatalf("%s: %v", path, err)
		}
	}
	parents := func(path string) {
		for i, c := range path {
			if c == '/' && i > 0 {
				create(path[:i], nil, 0)
			}
		}
	}
	for kind, name := range map[string]string{"Topic": "*", "Group": "*", "TransactionalId": "*", "Cluster": "kafka-cluster"} {
		path := root + "/kafka-acl/" + kind + "/" + name
		parents(path)
		create(path, fmt.Appendf(nil, `{"version":1,"acls":[{"principal":"User:*","permissionType":"Allow","operation":"All","host":%q}]}`, host), 0)
		path = root + "/kafka-acl-changes/acl_changes_"
		parents(path)
		constant := strings.ToUpper(strings.Replace(kind, "TransactionalId", "transactional_id", 1))
		create(path, []byte(constant+":"+name), zk.FlagSequence)
	}
}
