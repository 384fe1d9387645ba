package updatemetadata

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/wire"
)

// Request is a decoded request.
type Request struct {
	Header
	Topics    []cluster.TopicUpdate // only those with partitions
	Brokers   []cluster.Broker
	Step      Step
	Checksums Checksums
}

// Update returns the changes that the request makes to the broker's present metadata s. A request with StepChanges has only
// some partitions of each topic. It therefore changes only topics that s already has: a new topic would be incomplete.
// Update filters r.Topics in place, so the caller must not use r.Topics or call Update again afterwards.
func (r Request) Update(s *cluster.Snapshot) cluster.Update {
	u := cluster.Update{ControllerID: r.ControllerID, Brokers: r.Brokers, Topics: r.Topics}
	if r.Step == StepChanges {
		u.Topics = slices.DeleteFunc(u.Topics, func(t cluster.TopicUpdate) bool {
			known, exists := s.Topic(t.Name)
			return !exists || known.ID != t.ID
		})
	}
	return u
}

// These constants let a caller reserve memory before it calls Decode. The caller counts the elements of all arrays in the request,
// and multiplies the counts by these sizes in bytes.
const (
	ElementBytes = int(unsafe.Sizeof(cluster.Partition{})) // the most for one element of an array of structs
	NumberBytes  = 4                                       // for one element of an array of numbers
)

// The smallest possible sizes of array elements in a request, in bytes. ArrayLen uses them to reject impossible lengths.
const (
	minTopicSize     = 3
	minPartitionSize = 24
	minBrokerSize    = 7
	minEndpointSize  = 8
	idSize           = 4
	checksumSize     = 8
)

// Decode decodes the body of a request in any version. The result shares no memory with body.
func Decode(version int16, body []byte) (Request, error) {
	flexible := version >= 6
	d := decoder{Reader: wire.NewReader(body, flexible), version: version}
	req := Request{Header: d.header()}
	if version < 5 {
		req.Topics = d.ungroupedPartitions()
	} else {
		req.Topics = d.topics()
	}
	req.Brokers = d.brokers()
	d.Tags(func(tag int, field []byte) bool {
		if tag == stepTag {
			req.Step, req.Checksums = decodeStep(field)
		}
		return true
	})
	if err := d.Err(); err != nil {
		return Request{}, fmt.Errorf("UpdateMetadata: %w", err)
	}
	return req, nil
}

// decodeStep decodes the tagged field stepTag: one byte for the step, and then the checksums. It returns NoStep for an unknown
// step. If there are too many checksums, it drops them, and the controller then sends all buckets.
func decodeStep(field []byte) (Step, Checksums) {
	if len(field) == 0 || Step(field[0]) > StepLast {
		return NoStep, nil
	}
	step := Step(field[0])
	rest := field[1:]
	if len(rest) > MaxBuckets*checksumSize {
		return step, nil
	}
	var sums Checksums
	for ; len(rest) >= checksumSize; rest = rest[checksumSize:] {
		sums = append(sums, uint64(wire.Int64(rest)))
	}
	return step, sums
}

// decoder reads the parts of a request. The embedded Reader remembers the first error, which Decode checks at the end.
// d.Tags(nil) skips the tagged fields of a structure. d.Tags(f) calls f for each tagged field, and f returns true to accept it.
type decoder struct {
	wire.Reader
	version int16
}

func (d *decoder) header() Header {
	h := Header{ControllerID: d.Int32(), BrokerEpoch: -1}
	if d.version >= 8 {
		d.Bool() // skips the field IsKRaftController
	}
	h.ControllerEpoch = d.Int32()
	if d.version >= 5 {
		h.BrokerEpoch = d.Int64()
	}
	return h
}

// ungroupedPartitions decodes the old versions, in which each partition names its topic.
func (d *decoder) ungroupedPartitions() (topics []cluster.TopicUpdate) {
	for range d.ArrayLen(minPartitionSize) {
		name := d.String()
		if n := len(topics); n == 0 || topics[n-1].Name != string(name) {
			topics = append(topics, cluster.TopicUpdate{Name: string(name)})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, d.partition())
	}
	return topics
}

func (d *decoder) topics() (topics []cluster.TopicUpdate) {
	for range d.ArrayLen(minTopicSize) {
		t := cluster.TopicUpdate{Name: string(d.String())}
		if d.version >= 7 {
			t.ID = d.UUID()
		}
		t.Partitions = make([]cluster.Partition, d.ArrayLen(minPartitionSize))
		for i := range t.Partitions {
			t.Partitions[i] = d.partition()
		}
		d.Tags(nil)
		if len(t.Partitions) > 0 {
			topics = append(topics, t)
		}
	}
	return topics
}

func (d *decoder) partition() (p cluster.Partition) {
	p.ID = d.Int32()
	p.ControllerEpoch = d.Int32()
	p.Leader = d.Int32()
	p.LeaderEpoch = d.Int32()
	p.ISR = decodeIDs(&d.Reader)
	p.PartitionEpoch = d.Int32()
	p.Replicas = decodeIDs(&d.Reader)
	if slices.Equal(p.Replicas, p.ISR) {
		p.Replicas = p.ISR // the lists are usually equal, and sharing one saves memory
	}
	if d.version >= 4 {
		p.OfflineReplicas = decodeIDs(&d.Reader)
	}
	d.Tags(func(tag int, field []byte) bool {
		switch tag {
		case elrTag:
			const flexible = true // only flexible versions have tagged fields
			r := wire.NewReader(field, flexible)
			p.ELR = decodeIDs(&r) // a malformed ELR counts as empty
		case afterUncleanTag:
			p.AfterUnclean = true
		}
		return true
	})
	return p
}

// decodeIDs returns nil for an empty or malformed array.
func decodeIDs(r *wire.Reader) []int32 {
	n := r.ArrayLen(idSize)
	if n == 0 {
		return nil
	}
	ids := make([]int32, n)
	for i := range ids {
		ids[i] = r.Int32()
	}
	return ids
}

func (d *decoder) brokers() []cluster.Broker {
	brokers := make([]cluster.Broker, d.ArrayLen(minBrokerSize))
	for i := range brokers {
		b := &brokers[i]
		b.ID = d.Int32()
		b.Endpoints = d.endpoints()
		if d.version >= 2 {
			rack := d.NullableString()
			b.Rack = string(rack)
			b.EmptyRack = rack != nil && len(rack) == 0 // the rack is "", and not null
		}
		d.Tags(nil)
	}
	return brokers
}

func (d *decoder) endpoints() []cluster.Endpoint {
	if d.version == 0 {
		e := cluster.Endpoint{Listener: securityProtocols[0], SecurityProtocol: securityProtocols[0]}
		e.Host = string(d.String())
		e.Port = d.Int32()
		return []cluster.Endpoint{e}
	}
	endpoints := make([]cluster.Endpoint, d.ArrayLen(minEndpointSize))
	for i := range endpoints {
		e := &endpoints[i]
		e.Port = d.Int32()
		e.Host = string(d.String())
		if d.version >= 3 {
			e.Listener = string(d.String())
		}
		e.SecurityProtocol = protocolName(d.Int16())
		if d.version < 3 { // listeners were named after their protocols
			e.Listener = e.SecurityProtocol
		}
		d.Tags(nil)
	}
	return endpoints
}

// protocolName returns the name of the security protocol with Kafka's number n, or PLAINTEXT for an unknown number.
func protocolName(n int16) string {
	if n < 0 || int(n) >= len(securityProtocols) {
		return securityProtocols[0]
	}
	return securityProtocols[n]
}
