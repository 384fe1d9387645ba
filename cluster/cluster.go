// Package cluster holds this broker's view of the cluster: the live brokers, the controller, and the leader of each partition. The
// controller's UpdateMetadata requests change the view. Package failover, which detects network failures, adds two things: which
// links between brokers are broken, and the partition states that the controller could not send over such a link. That package also
// defines probes, votes and faulty brokers.
package cluster

import (
	"cmp"
	"net"
	"sort"
	"strconv"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Special leader ids of UpdateMetadata and LeaderAndIsr.
const (
	NoLeader           int32 = -1 // the partition has no leader
	LeaderDuringDelete int32 = -2 // the partition is being deleted
)

// Endpoint is one address of a broker.
type Endpoint struct {
	Listener         string // listener name, upper case
	Host             string // without brackets, also for an IPv6 address
	Port             int32
	SecurityProtocol string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
}

// Address returns host:port.
func (e Endpoint) Address() string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// Broker is a live broker. It is immutable once it is part of a Snapshot.
type Broker struct {
	ID        int32
	Rack      string // "" if the broker has no rack, unless EmptyRack is set
	EmptyRack bool   // the broker is in a rack with the name ""
	Endpoints []Endpoint
}

// Endpoint returns the broker's address at a listener.
func (b Broker) Endpoint(listener string) (Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// Partition is the state of one partition, as last sent by the controller. It is immutable:
// readers share its slices and must not modify them.
type Partition struct {
	ID              int32
	Leader          int32 // NoLeader if there is none
	LeaderEpoch     int32
	ControllerEpoch int32
	PartitionEpoch  int32 // data version of the partition's state znode
	AfterUnclean    bool  // an unclean election has given up records, and not all replicas have caught up since
	ISR             []int32
	ELR             []int32 // eligible leader replicas; only a controller of Gracchus sends them
	Replicas        []int32 // in assignment order: the first is the preferred leader
	OfflineReplicas []int32
}

// Topic is a topic with its partitions. It is immutable.
type Topic struct {
	Name string
	ID   protocol.TopicID // zero if the controller has not sent an id
	// Partitions is sorted by ID. While a topic is being created or deleted some may be missing, so use the method Partition and not
	// the index.
	Partitions []Partition
}

// Partition returns the partition with this number.
func (t *Topic) Partition(id int32) (*Partition, bool) {
	if id >= 0 && int(id) < len(t.Partitions) && t.Partitions[id].ID == id {
		return &t.Partitions[id], true
	}
	i, found := searchPartition(t.Partitions, id)
	if !found {
		return nil, false
	}
	return &t.Partitions[i], true
}

func searchPartition(sorted []Partition, id int32) (i int, found bool) {
	return sort.Find(len(sorted), func(i int) int { return cmp.Compare(id, sorted[i].ID) })
}

// Update is the content of one UpdateMetadata request. View.Apply takes it, replaces the view's brokers and
// controller, and merges the partitions. It removes partitions whose leader is
// LeaderDuringDelete.
//
// Apply takes ownership of all slices.
type Update struct {
	ControllerID int32 // -1 if there is none
	Brokers      []Broker
	Topics       []TopicUpdate
}

// TopicUpdate contains the changed partitions of one topic.
type TopicUpdate struct {
	Name       string
	ID         protocol.TopicID // if zero, the known id is kept
	Partitions []Partition
}
