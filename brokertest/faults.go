package brokertest

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/faults"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// faultLimit is how long a method for faults waits. It is longer than the 45 s after which a group gives up a silent member.
const faultLimit = time.Minute

// AllowFaults lets the test cause faults: with the methods LoseResponses, RefuseRequests, DelayResponses, RemoveMember, MoveLeader
// and CrashBroker, and with the command "gracchus fault".
func AllowFaults() Option { return Property(fault.EnableSetting, "true") }

func (o *options) allowsFaults() bool {
	return strings.EqualFold(strings.TrimSpace(o.properties[fault.EnableSetting]), "true")
}

// Always is the Count of a fault that lasts until Clear.
const Always = fault.Always

// Requests selects requests of clients for a fault. A request must match each field that is not empty.
type Requests struct {
	// Name is one of Produce, Fetch, OffsetCommit, JoinGroup, SyncGroup, Heartbeat, ConsumerGroupHeartbeat, InitProducerId,
	// TxnOffsetCommit, EndTxn, ShareFetch and ShareAcknowledge. A Fetch or ShareFetch is selected only if it gets records.
	Name     string
	Topic    string
	Group    string // a Produce or Fetch names no group
	ClientID string
	// Count is how many requests meet the fault, in the whole cluster. 0 means 1. See also Always.
	Count int
}

// LoseResponses makes the brokers carry out the selected requests, and then close the connection without a response.
func (c *Cluster) LoseResponses(selected Requests) *Fault {
	c.t.Helper()
	return c.addFault(selected, fault.Fault{Action: fault.Lose})
}

// RefuseRequests makes the brokers respond to the selected requests with an error, and not carry them out. errorName is
// Kafka's name, such as "NOT_ENOUGH_REPLICAS". With "", it is an error after which clients try again.
func (c *Cluster) RefuseRequests(selected Requests, errorName string) *Fault {
	c.t.Helper()
	return c.addFault(selected, fault.Fault{Action: fault.Refuse, Error: errorName})
}

// DelayResponses makes the brokers carry out the selected requests, and send each response after the delay. That is at most
// an hour. Clear sends the responses at once.
func (c *Cluster) DelayResponses(selected Requests, delay time.Duration) *Fault {
	c.t.Helper()
	return c.addFault(selected, fault.Fault{Action: fault.Delay, DelayMS: delay.Milliseconds()})
}

func (c *Cluster) addFault(selected Requests, f fault.Fault) *Fault {
	c.t.Helper()
	f.Request = selected.Name
	f.Topic = selected.Topic
	f.Group = selected.Group
	f.ClientID = selected.ClientID
	f.Count = cmp.Or(selected.Count, 1)
	c.withFaults(func(ctx context.Context, client *kgo.Client) (err error) {
		f, err = faults.Add(ctx, client, f)
		return err
	})
	added := &Fault{cluster: c, id: f.ID}
	c.t.Cleanup(added.end)
	return added
}

// RemoveMember removes one member from a group, as the end of its session would. The member learns of that from its next
// request. With a clientID, it chooses among the members with that id. It waits up to a minute for a member that has partitions.
func (c *Cluster) RemoveMember(group, clientID string) {
	c.t.Helper()
	c.withFaults(func(ctx context.Context, client *kgo.Client) error {
		_, err := faults.RemoveMember(ctx, client, group, clientID)
		return err
	})
}

// MoveLeader makes another in-sync replica the leader of a partition, and returns the id of that broker. It needs Brokers(2) or more.
func (c *Cluster) MoveLeader(topic string, partition int32) (leader int) {
	c.t.Helper()
	c.withFaults(func(ctx context.Context, client *kgo.Client) error {
		moved, err := faults.MoveLeader(ctx, client, protocol.TopicPartition{Topic: topic, Partition: partition})
		leader = int(moved.To)
		return err
	})
	return leader
}

func (c *Cluster) withFaults(do func(context.Context, *kgo.Client) error) {
	c.t.Helper()
	if err := c.tryWithFaults(do); err != nil {
		c.t.Fatalf("brokertest: %v", err)
	}
}

// tryWithFaults calls do with a client for the running brokers. It holds no lock meanwhile, because do may wait for a parallel subtest.
func (c *Cluster) tryWithFaults(do func(context.Context, *kgo.Client) error) error {
	c.mu.Lock()
	client, err := c.faultClient()
	c.mu.Unlock()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), faultLimit)
	defer cancel()
	return do(ctx, client)
}

// faultClient returns a client for the running brokers. The caller holds c.mu.
func (c *Cluster) faultClient() (*kgo.Client, error) {
	running := c.running()
	switch {
	case c.stopped:
		return nil, errStopped
	case !c.options.allowsFaults():
		return nil, errNoFaults
	case len(running) == 0:
		return nil, errNoBroker
	}
	return c.client(running)
}

var (
	errNoFaults = errors.New("a fault needs the option AllowFaults")
	errNoBroker = errors.New("no broker runs; call StartBroker first")
)
