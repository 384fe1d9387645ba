package light

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
)

// The versions in which a controller sends its requests with the inter-broker protocol of Kafka 3.9.
const updateMetadataVersion, leaderAndISRVersion = 8, 7

// transferTag is the tagged field of UpdateMetadata that begins with the step. In StepCompare, a checksum for each bucket of
// topics follows. The same field of the response has a byte for each, which is 0 if the broker has that bucket.
const transferTag, checksumSize = 10000, 8

// View is what one light broker has learned from the controller. It compares each state with the plan, and keeps
// only one bit: whether the last state of the partition was right.
type View struct {
	plan   *Plan
	id     int32
	kind   Kind
	hosted int   // replicas of this broker
	dead   int32 // the light broker that has crashed, or 0

	controller    int32 // the last one that has completed the whole state
	brokers       int   // light brokers in the last UpdateMetadata
	states, roles bitSet
}

func NewView(plan *Plan, id int32, kind Kind) *View {
	n := len(plan.Replicas)
	return &View{plan: plan, id: id, kind: kind, hosted: len(plan.HostedBy(id)), states: newBitSet(n), roles: newBitSet(n)}
}

// lacks returns nil if a controller has told this broker everything.
func (v *View) lacks(controller int32) error {
	live := v.plan.Brokers
	if v.dead != 0 {
		live--
	}
	states, roles := v.states.count(), v.roles.count()
	switch {
	case states != len(v.plan.Replicas):
		return fmt.Errorf("light broker %d has the right states of %d of %d partitions", v.id, states, len(v.plan.Replicas))
	case roles != v.hosted:
		return fmt.Errorf("light broker %d has the right roles of %d of %d replicas", v.id, roles, v.hosted)
	case v.controller != controller:
		return fmt.Errorf("light broker %d has not got the whole state from the controller", v.id)
	case v.brokers != live:
		return fmt.Errorf("light broker %d knows %d light brokers instead of %d", v.id, v.brokers, live)
	}
	return nil
}

// ExpectCrash outdates the states of the partitions that a broker hosts.
func (v *View) ExpectCrash(broker int32, hosted []int) {
	v.dead = broker
	for _, number := range hosted {
		v.states.set(number, false)
		v.roles.set(number, false)
	}
}

// ExpectNewController outdates the roles. The states stay, because a new controller may leave out those that a broker has.
func (v *View) ExpectNewController() { clear(v.roles) }

// scannedState has the fields that both requests of the controller have for a partition.
type scannedState struct {
	partition, leader, leaderEpoch int32
	isr, replicas                  []int32
}

func (p *scannedState) read(s *scanner) {
	p.partition = s.Int32()
	s.Int32() // controller epoch
	p.leader, p.leaderEpoch = s.Int32(), s.Int32()
	p.isr = s.ids(p.isr[:0])
	s.Int32() // version of the znode
	p.replicas = s.ids(p.replicas[:0])
}

// isRight reports whether all live replicas are in sync, and the first of them leads.
func (v *View) isRight(number int, p *scannedState) bool {
	replicas := v.plan.Replicas[number][:]
	leader, live := int32(0), 0
	for _, id := range replicas {
		if id == v.dead {
			continue
		}
		if !slices.Contains(p.isr, id) {
			return false
		}
		if live == 0 {
			leader = id
		}
		live++
	}
	if p.leader != leader || len(p.isr) != live || !slices.Equal(p.replicas, replicas) {
		return false
	}
	first := v.plan.leaderEpoch(number)
	if leader != replicas[0] {
		return p.leaderEpoch > first
	}
	return p.leaderEpoch >= first
}

// number returns the number of a partition, and fails the request if the plan lacks it.
func (v *View) number(s *scanner, topic int, partition int32) int {
	if partition < 0 || int(partition) >= v.plan.Each {
		s.Fail()
		return 0
	}
	return topic*v.plan.Each + int(partition)
}

// readTopic reads a name and an id, and fails the request if the plan lacks that topic.
func (v *View) readTopic(s *scanner) int {
	topic, known := v.plan.TopicOf(s.String(), s.UUID())
	if !known {
		s.Fail()
		return 0
	}
	return topic
}

// readSender reads the beginning of both requests, and returns the controller's id.
func readSender(s *scanner) int32 {
	controller := s.Int32()
	s.Take(1 + 4 + 8) // whether it is a KRaft controller, its epoch, and the broker's epoch
	return controller
}

func (v *View) updateMetadata(s *scanner) kmsg.Response {
	controller := readSender(s)
	entries := 0
	var p scannedState
	for topics := s.elements(); topics > 0 && s.advance(); topics-- {
		topic := v.readTopic(s)
		for partitions := s.elements(); partitions > 0 && s.advance(); partitions-- {
			p.read(s)
			s.skipIDs() // offline replicas
			s.Tags(nil)
			number := v.number(s, topic, p.partition)
			v.states.set(number, v.isRight(number, &p))
			entries++
		}
		s.Tags(nil)
	}
	v.brokers = countLightBrokers(s)
	step, checksums := v.readStep(s)
	response := &kmsg.UpdateMetadataResponse{Version: updateMetadataVersion}
	switch {
	case step == updatemetadata.StepLast, step == updatemetadata.NoStep && entries >= len(v.plan.Replicas):
		v.controller = controller
	case step == updatemetadata.StepCompare && v.states.count() == len(v.plan.Replicas):
		response.UnknownTags.Set(transferTag, make([]byte, checksums))
	}
	return response
}

// readStep reads the tagged fields at the end of UpdateMetadata. Kafka would not understand a step, so that fails the request.
func (v *View) readStep(s *scanner) (step updatemetadata.Step, checksums int) {
	s.refill() // the checksums may be longer than lookAhead
	s.Tags(func(tag int, field []byte) bool {
		if tag != transferTag {
			return true
		}
		if len(field) == 0 || v.kind == LikeKafka {
			return false
		}
		step, checksums = updatemetadata.Step(field[0]), len(field[1:])/checksumSize
		return true
	})
	return step, checksums
}

// countLightBrokers reads the live brokers of an UpdateMetadata request.
func countLightBrokers(s *scanner) (light int) {
	for brokers := s.elements(); brokers > 0 && s.advance(); brokers-- {
		if s.Int32() >= firstLightID {
			light++
		}
		for range s.ArrayLen(1) {
			s.Int32()      // port
			_ = s.String() // host
			_ = s.String() // listener
			s.Int16()      // security protocol
			s.Tags(nil)
		}
		s.NullableString() // rack
		s.Tags(nil)
	}
	return light
}

func (v *View) leaderAndISR(s *scanner) kmsg.Response {
	readSender(s)
	s.Int8() // type
	response := &kmsg.LeaderAndISRResponse{Version: leaderAndISRVersion}
	var p scannedState
	for topics := s.elements(); topics > 0 && s.advance(); topics-- {
		topic := v.readTopic(s)
		accepted := kmsg.LeaderAndISRResponseTopic{TopicID: v.plan.topicID(topic)}
		for partitions := s.elements(); partitions > 0 && s.advance(); partitions-- {
			p.read(s)
			s.skipIDs() // adding replicas
			s.skipIDs() // removing replicas
			s.Take(2)   // whether it is new, and whether the leader recovers
			s.Tags(nil)
			number := v.number(s, topic, p.partition)
			v.roles.set(number, v.isRight(number, &p) && slices.Contains(p.replicas, v.id))
			accepted.Partitions = append(accepted.Partitions, kmsg.LeaderAndISRResponseTopicPartition{Partition: p.partition})
		}
		s.Tags(nil)
		response.Topics = append(response.Topics, accepted)
	}
	for leaders := s.elements(); leaders > 0 && s.advance(); leaders-- {
		s.Int32()      // id
		_ = s.String() // host
		s.Int32()      // port
		s.Tags(nil)
	}
	s.Tags(nil)
	return response
}

type bitSet []uint64

func newBitSet(n int) bitSet { return make(bitSet, (n+63)/64) }

func (b bitSet) set(i int, on bool) {
	if on {
		b[i/64] |= 1 << (i % 64)
	} else {
		b[i/64] &^= 1 << (i % 64)
	}
}

func (b bitSet) count() (n int) {
	for _, word := range b {
		n += bits.OnesCount64(word)
	}
	return n
}
