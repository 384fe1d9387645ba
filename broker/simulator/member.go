package simulator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// groupMember is a member of a group. It does not read records, but commits offsets as if it did.
//
// It sends one request at a time. If a commit gets no response, it joins again before the next
// commit. The network can deliver a request after the end of its connection, and in another
// generation that request has no effect.
type groupMember struct {
	g           *consumerGroup
	number      int
	rnd         *rand.Rand
	wire        *Wire
	coordinator int32    // 0 while it is not known
	asked       question // the state when the last request was sent

	id         string
	generation int32
	joined     int32 // the coordinator's leader epoch when it was told of its generation
	before     int32 // the generation before, in which it had the same id, or noGeneration
	leader     string
	others     []string // all members, if it leads
	protocol   string
	again      byte // part of its subscription; a change makes the group rebalance
	owned      []int32
	position   [MainPartitionCount]int64 // the last offset that it has fetched or sent for each partition

	told   membership     // guarded by the group's mutex
	failed map[string]int // counts the errors by their text
	calm   atomic.Bool    // it does not leave or cause a rebalance at random
}

// membership is the state of a member for the checks.
type membership struct {
	generation int32
	owned      int
	beat       time.Time // when it heard last that it belongs to the generation
}

const (
	memberSessionTimeout   = 4 * time.Second
	memberRebalanceTimeout = 3 * time.Second
	// stableLimit is how long a group may take to become stable without faults.
	stableLimit = memberSessionTimeout + memberRebalanceTimeout + 5*time.Second
)

func newGroupMember(g *consumerGroup, number int) *groupMember {
	return &groupMember{
		g:      g,
		number: number,
		rnd:    g.cluster.Random(5000 + 100*uint64(g.home.Partition) + uint64(number)),
		wire:   g.cluster.NewWire(),
		failed: map[string]int{},
	}
}

func (m *groupMember) name() string { return fmt.Sprintf("%s-%d", m.g.name, m.number) }

// run runs the member until stop is closed. Then it sends nothing more.
func (m *groupMember) run(stop <-chan struct{}) {
	defer m.wire.Close()
	for !async.IsClosed(stop) {
		err := m.join()
		if err == nil {
			err = m.sync()
		}
		if err == nil {
			err = m.resume(stop)
		}
		if err == nil {
			m.late()
			err = m.work(stop)
		}
		if err != nil {
			m.failed[err.Error()]++
			if errors.Is(err, kerr.UnknownMemberID) {
				m.id = ""
			}
			if !errors.Is(err, kerr.MemberIDRequired) && !errors.Is(err, kerr.RebalanceInProgress) {
				m.pause(100 * time.Millisecond)
			}
		}
	}
}

func (m *groupMember) pause(average time.Duration) {
	time.Sleep(time.Duration(m.rnd.ExpFloat64() * float64(average)))
}

var errNoResponse = errors.New("no response")

// ask sends a request to the coordinator. It finds the coordinator first if necessary.
func (m *groupMember) ask(req kmsg.Request, version int16, timeout time.Duration) (kmsg.Response, error) {
	if m.coordinator == 0 {
		found, err := m.wire.coordinator(1+m.rnd.Int32N(3), m.g.name)
		if err != nil {
			return nil, err
		}
		m.coordinator = found
	}
	if err := m.wire.Open(m.coordinator); err != nil {
		m.coordinator = 0
		return nil, err
	}
	m.asked = m.g.ask(m.coordinator)
	resp, err := m.wire.Ask(m.coordinator, req, version, timeout)
	if err != nil {
		m.coordinator = 0
		return nil, fmt.Errorf("%w: %w", errNoResponse, err)
	}
	return resp, nil
}

// explain returns the error for a code. After some errors, the member looks for the coordinator
// again.
func (m *groupMember) explain(code int16) error {
	err := kerr.ErrorForCode(code)
	if err == kerr.NotCoordinator || err == kerr.CoordinatorNotAvailable {
		m.coordinator = 0
	}
	return err
}

func (m *groupMember) join() error {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.ProtocolType = m.g.name, m.id, "consumer"
	req.SessionTimeoutMillis = int32(memberSessionTimeout.Milliseconds())
	req.RebalanceTimeoutMillis = int32(memberRebalanceTimeout.Milliseconds())
	subscription := kmsg.NewConsumerMemberMetadata()
	subscription.Topics, subscription.UserData = []string{MainTopic}, []byte{m.again}
	for _, name := range []string{"one", "other"} {
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = name, subscription.AppendTo(nil)
		req.Protocols = append(req.Protocols, p)
	}
	answer, err := m.ask(req, joinGroupVersion, memberRebalanceTimeout+3*time.Second)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.JoinGroupResponse)
	if err := m.explain(resp.ErrorCode); err != nil {
		if err == kerr.MemberIDRequired {
			m.id = resp.MemberID
		}
		return err
	}
	m.before = noGeneration
	if m.id == resp.MemberID && m.generation < resp.Generation {
		m.before = m.generation
	}
	m.id, m.generation, m.leader, m.protocol, m.others = resp.MemberID, resp.Generation, resp.LeaderID, *resp.Protocol, nil
	for _, other := range resp.Members {
		m.others = append(m.others, other.MemberID)
	}
	m.joined = m.g.joined(m.asked, resp.Generation)
	return nil
}

func (m *groupMember) sync() error {
	resp, err := m.askToSync()
	if err != nil {
		return err
	}
	m.owned = nil
	if len(resp.MemberAssignment) > 0 { // otherwise the leader did not know of this member
		var a kmsg.ConsumerMemberAssignment
		if err := a.ReadFrom(resp.MemberAssignment); err != nil {
			m.g.cluster.Violation("%s was assigned %x: %v", m.name(), resp.MemberAssignment, err)
			return err
		}
		for _, t := range a.Topics {
			m.owned = append(m.owned, t.Partitions...)
		}
	}
	if !m.g.synced(m.asked, m.joined, m.generation, m.leader, m.id, m.owned) {
		m.before = noGeneration
	}
	m.belongs()
	return nil
}

// askToSync also sends the assignments if the member is the leader.
func (m *groupMember) askToSync() (*kmsg.SyncGroupResponse, error) {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.MemberID, req.Generation = m.g.name, m.id, m.generation
	if m.leader == m.id {
		req.GroupAssignment = m.assign()
	}
	answer, err := m.ask(req, syncGroupVersion, memberRebalanceTimeout+3*time.Second)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.SyncGroupResponse)
	return resp, m.explain(resp.ErrorCode)
}

func (m *groupMember) assign() (all []kmsg.SyncGroupRequestGroupAssignment) {
	slices.Sort(m.others)
	m.rnd.Shuffle(len(m.others), func(i, j int) { m.others[i], m.others[j] = m.others[j], m.others[i] })
	for i, id := range m.others {
		assignment := kmsg.NewConsumerMemberAssignment()
		topic := kmsg.NewConsumerMemberAssignmentTopic()
		topic.Topic = MainTopic
		for p := int32(i); p < MainPartitionCount; p += int32(len(m.others)) {
			topic.Partitions = append(topic.Partitions, p)
		}
		assignment.Topics = append(assignment.Topics, topic)
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = id, assignment.AppendTo(nil)
		all = append(all, a)
	}
	return all
}

// belongs records that the member has just learned that it belongs to its generation.
func (m *groupMember) belongs() {
	m.g.mu.Lock()
	defer m.g.mu.Unlock()
	m.told = membership{m.generation, len(m.owned), time.Now()}
}

// resume asks for the committed offsets until they are stable.
func (m *groupMember) resume(stop <-chan struct{}) error {
	for !async.IsClosed(stop) {
		answer, err := m.ask(offsetFetch(m.g.name), offsetFetchVersion, 3*time.Second)
		if err != nil {
			return err
		}
		resp := answer.(*kmsg.OffsetFetchResponse)
		if err := m.explain(resp.ErrorCode); err != nil {
			return err
		}
		m.g.fetchedAll(m.asked, resp)
		switch err := fetchError(resp); {
		case err == nil:
			for _, p := range resp.Topics[0].Partitions {
				m.position[p.Partition] = max(p.Offset, 0)
			}
			return nil
		case err != kerr.UnstableOffsetCommit:
			return err
		}
		m.pause(50 * time.Millisecond)
	}
	return nil
}

// noGeneration means that the member has no earlier generation for late to use.
const noGeneration = -1

// late sometimes sends a request of the previous generation, like a delayed one. A coordinator that
// knows the newer, stored generation must not accept it. Other results do not matter.
func (m *groupMember) late() {
	if m.before == noGeneration {
		return
	}
	defer func(now int32) { m.generation = now }(m.generation)
	m.generation = m.before
	var what string
	var err error
	switch m.rnd.IntN(6) {
	case 0:
		if len(m.owned) == 0 {
			return // it would commit nothing
		}
		what, err = "commit", m.commit()
	case 1:
		what = "sync"
		_, err = m.askToSync()
	case 2:
		what, err = "heartbeat", m.heartbeat()
	default:
		return
	}
	if err == nil && m.g.responded(m.asked, what) >= m.joined {
		m.g.cluster.Violation("%s: broker %d has accepted a late %s of generation %d", m.name(), m.asked.broker, what, m.before)
	}
}

// work commits offsets and sends heartbeats until the member has to join again.
func (m *groupMember) work(stop <-chan struct{}) error {
	for {
		m.pause(250 * time.Millisecond)
		if async.IsClosed(stop) {
			return nil
		}
		if !m.calm.Load() {
			switch m.rnd.IntN(80) {
			case 0:
				return m.leave()
			case 1: // act like a crash: come back as a new member
				m.wire.Close()
				m.id = ""
				return nil
			case 2:
				m.again++
				return nil
			}
		}
		commits := m.rnd.IntN(3) > 0
		var err error
		if commits {
			err = m.commit()
		} else {
			err = m.heartbeat()
		}
		switch {
		case err == nil:
		// Like a real consumer, sometimes commit once more before joining again.
		case errors.Is(err, kerr.RebalanceInProgress) && !commits && m.rnd.IntN(2) == 0:
			if m.unknown(m.commit()) {
				m.again++
			}
			return err
		// The commit may still arrive. Force a new generation, in which it has no effect.
		case m.unknown(err) && commits:
			m.again++
			return err
		case m.unknown(err), kerr.IsRetriable(err) && !errors.Is(err, kerr.RebalanceInProgress):
			m.failed[err.Error()]++
		default:
			return err
		}
	}
}

// unknown reports whether the result of a request is unknown.
func (m *groupMember) unknown(err error) bool {
	var lost net.Error
	return errors.Is(err, errNoResponse) || errors.As(err, &lost)
}

func (m *groupMember) heartbeat() error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID, req.Generation = m.g.name, m.id, m.generation
	answer, err := m.ask(req, heartbeatVersion, 3*time.Second)
	if err != nil {
		return err
	}
	if err := m.explain(answer.(*kmsg.HeartbeatResponse).ErrorCode); err != nil {
		return err
	}
	m.g.responded(m.asked, "heartbeat")
	m.belongs()
	return nil
}

// commit commits the next offset of each partition that the member owns.
func (m *groupMember) commit() error {
	if len(m.owned) == 0 {
		return nil
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.g.name, m.id, m.generation
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = MainTopic
	serials := map[int32]int{}
	for _, p := range m.owned {
		m.position[p]++
		serials[p] = m.g.sends(p, m.position[p])
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset, partition.Metadata = p, m.position[p], kmsg.StringPtr(strconv.Itoa(serials[p]))
		topic.Partitions = append(topic.Partitions, partition)
	}
	req.Topics = append(req.Topics, topic)
	answer, err := m.ask(req, offsetCommitVersion, 3*time.Second)
	if err != nil {
		return err
	}
	var failed error
	for _, p := range answer.(*kmsg.OffsetCommitResponse).Topics[0].Partitions {
		if err := m.explain(p.ErrorCode); err != nil {
			failed = err
			continue
		}
		m.g.acknowledged(m.asked, p.Partition, serials[p.Partition])
	}
	return failed
}

func (m *groupMember) leave() error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = m.g.name
	member := kmsg.NewLeaveGroupRequestMember()
	member.MemberID = m.id
	req.Members = append(req.Members, member)
	_, err := m.ask(req, leaveGroupVersion, 3*time.Second)
	m.id = ""
	m.pause(500 * time.Millisecond)
	return err
}
