package harness

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// FailoverPath is the znode with the latest evictions. Its children are members and votes.
const FailoverPath = "/brokers/gracchus_failover"

// Failover is what ZooKeeper knows about fail-over.
type Failover struct {
	Evictions []Eviction // the latest ones, oldest first
	Count     int        // of all evictions
	Members   int        // the number of members that are not evicted
}

// Eviction is the record of one eviction.
type Eviction struct {
	Member    struct{ Broker int }
	By        int
	Votes     []struct{ Evidence string }
	Timestamp int64
}

// Failover reads the state of fail-over. It does not use the links, and waits until ZooKeeper responds.
func (c *Cluster) Failover() Failover {
	c.t.Helper()
	var f Failover
	poll.Every(100*time.Millisecond).UntilNil(c.t, "read "+FailoverPath, func() (err error) {
		f, err = readFailover(c.servers, c.chroot+FailoverPath)
		return err
	})
	return f
}

func readFailover(servers []string, path string) (f Failover, err error) {
	if len(servers) > 1 { // the client would wait a minute for a frozen server
		servers = slices.DeleteFunc(slices.Clone(servers), func(s string) bool { return !answers(s) })
	}
	conn, _, err := zk.Connect(servers, 10*time.Second, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		return f, err
	}
	defer conn.Close()
	data, stat, err := conn.Get(path)
	if errors.Is(err, zk.ErrNoNode) {
		return f, nil
	}
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &f)
	}
	if err != nil {
		return f, err
	}
	f.Count = int(stat.Version)
	names, _, err := conn.Children(path)
	for _, name := range names {
		exists, stat, err := conn.Exists(path + "/" + name)
		if err != nil {
			return f, err
		}
		if exists && stat.Version == 0 && strings.HasPrefix(name, "member-") {
			f.Members++
		}
	}
	return f, err
}
