package simulator

import (
	"fmt"
	"time"
)

// The names of the hosts on a cluster's network, beside those of BrokerHost.
const (
	ZooKeeperHost = "zookeeper"
	ClientHost    = "clients"
)

// BrokerHost returns the name of a broker's host on a cluster's network.
func BrokerHost(id int32) string { return fmt.Sprint("broker-", id) }

// ZooKeeperAddress is where a ZooKeeper listens that runs outside the brokers.
const ZooKeeperAddress = ZooKeeperHost + ":2181"

// MemberAddress returns where a member of a cluster listens. It is a loopback address, so a client that lacks the
// simulator's dial function does not leave the real host.
func MemberAddress(id int) string { return fmt.Sprintf("127.0.1.%d:9092", id) }

// MetricsAddress is an address for the metrics.listener of broker 1, in a cluster without other brokers.
const MetricsAddress = "127.0.1.1:9644"

// SessionTimeout is the time after which the ZooKeeper session of a member expires.
const SessionTimeout = 6 * time.Second

// MemberProperties returns the properties that make a broker a member of the cluster at ZooKeeperAddress.
func MemberProperties(id int) map[string]string {
	return map[string]string{
		"broker.id":                    fmt.Sprint(id),
		"listeners":                    "PLAINTEXT://" + MemberAddress(id),
		"zookeeper.connect":            ZooKeeperAddress,
		"zookeeper.session.timeout.ms": fmt.Sprint(SessionTimeout.Milliseconds()),
		"metrics.listener":             "off",
	}
}
