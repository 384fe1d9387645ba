// Package zkwatch follows a cluster in its ZooKeeper: the controller, the registrations, the leaders and the number of requests.
package zkwatch

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

// Observer follows a cluster in its ZooKeeper, which costs the brokers nothing. The cluster has no chroot.
type Observer struct {
	Addr string
	Conn *zk.Conn
}

func Observe(addr string) (*Observer, error) {
	conn, _, err := connectZooKeeper(addr)
	if err != nil {
		return nil, err
	}
	return &Observer{Addr: addr, Conn: conn}, nil
}

func (o *Observer) Close() { o.Conn.Close() }

// registration tells the registrations of a broker apart. It is zero if the broker has none.
type registration struct{ Session, created int64 }

// Registrations returns those of the brokers from 1 to n.
func (o *Observer) Registrations(n int) ([]registration, error) {
	all := make([]registration, n)
	for i := range all {
		exists, stat, err := o.Conn.Exists(fmt.Sprint("/brokers/ids/", i+1))
		if err != nil {
			return nil, fmt.Errorf("the registration of broker %d: %w", i+1, err)
		}
		if exists {
			all[i] = registration{Session: stat.EphemeralOwner, created: stat.Czxid}
		}
	}
	return all, nil
}

// NewLeader waits until a partition has another leader than old, and returns it.
func (o *Observer) NewLeader(topic string, partition, old int32) (int32, error) {
	path := fmt.Sprintf("/brokers/topics/%s/partitions/%d/state", topic, partition)
	deadline := time.After(timeout.Failover)
	for {
		data, _, changed, err := o.Conn.GetW(path)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		var state struct{ Leader int32 }
		if err := json.Unmarshal(data, &state); err != nil {
			return 0, fmt.Errorf("%s is %q: %w", path, data, err)
		}
		if state.Leader > 0 && state.Leader != old {
			return state.Leader, nil
		}
		select {
		case <-changed:
		case <-deadline:
			return 0, fmt.Errorf("%s is still %s after %v", path, data, timeout.Failover)
		}
	}
}

type quietZooKeeper struct{}

func (quietZooKeeper) Printf(string, ...any) {}

// SessionsEnd waits until no broker is registered in ZooKeeper.
func SessionsEnd(connect string) error {
	server, path, _ := strings.Cut(connect, "/")
	conn, _, err := zk.Connect([]string{server}, 10*time.Second, zk.WithLogger(quietZooKeeper{}))
	if err != nil {
		return err
	}
	defer conn.Close()
	ended := poll.Every(50 * time.Millisecond).Reaches(func() bool {
		var registered bool
		registered, _, err = conn.Exists("/" + path + "/brokers/ids/1")
		return err != nil || !registered
	})
	if !ended {
		return errors.New("the broker that was killed is registered after 60 s")
	}
	return err
}
