package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/go-zookeeper/zk"
)

// zooKeeperObserver follows a cluster in its ZooKeeper, which costs the brokers nothing. The cluster has no chroot.
type zooKeeperObserver struct {
	addr string
	conn *zk.Conn
}

func observeZooKeeper(addr string) (*zooKeeperObserver, error) {
	conn, _, err := connectZooKeeper(addr)
	if err != nil {
		return nil, err
	}
	return &zooKeeperObserver{addr: addr, conn: conn}, nil
}

func (o *zooKeeperObserver) close() { o.conn.Close() }

// registration tells the registrations of a broker apart. It is zero if the broker has none.
type registration struct{ session, created int64 }

// registrations returns those of the brokers from 1 to n.
func (o *zooKeeperObserver) registrations(n int) ([]registration, error) {
	all := make([]registration, n)
	for i := range all {
		exists, stat, err := o.conn.Exists(fmt.Sprint("/brokers/ids/", i+1))
		if err != nil {
			return nil, fmt.Errorf("the registration of broker %d: %w", i+1, err)
		}
		if exists {
			all[i] = registration{session: stat.EphemeralOwner, created: stat.Czxid}
		}
	}
	return all, nil
}

// newLeader waits until a partition has another leader than old, and returns it.
func (o *zooKeeperObserver) newLeader(topic string, partition, old int32) (int32, error) {
	path := fmt.Sprintf("/brokers/topics/%s/partitions/%d/state", topic, partition)
	deadline := time.After(failoverLimit)
	for {
		data, _, changed, err := o.conn.GetW(path)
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
			return 0, fmt.Errorf("%s is still %s after %v", path, data, failoverLimit)
		}
	}
}
