package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Groups with classic members and those of the new protocol.

func init() {
	groupAPIs = append(groupAPIs, api{68, "kafka4_mixed_groups", mixedGroupCases()})
}

// The member of the new protocol has the id "+". It sorts before any id that a broker makes.

// classicMember is a classic member with the metadata of a real consumer.
type classicMember struct {
	c            *conversation
	group, topic string
	id           string
	generation   int32
	instance     *string
}

func (m *classicMember) joining(owns ...int32) *kmsg.JoinGroupRequest {
	metadata := kmsg.NewConsumerMemberMetadata()
	metadata.Version, metadata.Topics = 1, []string{m.topic}
	if len(owns) > 0 {
		metadata.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: m.topic, Partitions: owns}}
	}
	req := joining(m.group, m.id)
	req.Version, req.InstanceID = newest[11], m.instance
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}}
	return req
}

func (m *classicMember) join(owns ...int32) {
	resp := m.c.ask(m.joining(owns...)).(*kmsg.JoinGroupResponse)
	if resp.ErrorCode == 79 {
		m.id = resp.MemberID
		resp = m.c.ask(m.joining(owns...)).(*kmsg.JoinGroupResponse)
	}
	if resp.ErrorCode == 0 {
		m.id, m.generation = resp.MemberID, resp.Generation
	}
}

func (m *classicMember) syncing() *kmsg.SyncGroupRequest {
	req := syncing(m.group, &kmsg.JoinGroupResponse{MemberID: m.id, Generation: m.generation})
	req.Version, req.InstanceID = newest[14], m.instance
	return req
}

// lead joins an empty group, and assigns partitions to itself.
func (m *classicMember) lead(userData []byte, partitions ...int32) {
	m.join()
	assignment := kmsg.ConsumerMemberAssignment{Version: 1, UserData: userData, Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.topic, Partitions: partitions}}}
	req := m.syncing()
	req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)}}
	m.c.ask(req)
}

func (m *classicMember) sync() { m.c.ask(m.syncing()) }

func (m *classicMember) beat() {
	req := beating(m.group, m.id, m.generation)
	req.InstanceID = m.instance
	m.c.askIn(newest[12], req)
}

func (c *conversation) describeClassic(group string) {
	c.askIn(5, &kmsg.DescribeGroupsRequest{Groups: []string{group}})
}

func mixedGroupCases() []spec {
	begin := func(c *conversation) (string, string, *classicMember) {
		g, t := c.group("g"), c.newTopic("t", 2)
		return g, t, &classicMember{c: c, group: g, topic: t}
	}
	return []spec{
		{"a new member joins a classic group and leaves", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			old.lead(nil, 0, 1)
			c.ask(c.commitAs(g, old.id, old.generation, t, 0))
			a := c.consumer(g, "+")
			a.ask(a.joining([]string{t}))
			c.describeConsumers(g)
			c.describeClassic(g)
			old.beat()
			old.join(0, 1) // as a cooperative consumer, it still has both
			old.sync()
			old.beat()
			a.ask(a.beat())
			old.join(1)
			old.sync()
			old.beat()
			a.ask(a.beat())
			c.describeConsumers(g)
			c.ask(a.at(-1))
			c.describeConsumers(g)
			c.describeClassic(g)
			old.beat()
			old.lead(nil, 0, 1)
			c.describeClassic(g)
			c.ask(fetchingAll(9, g))
		}},
		{"a classic member joins a consumer group and leaves", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			a := c.member(g, "+", t)
			old.join()
			old.sync()
			old.beat()
			a.ask(a.beat())
			a.ask(a.beat(a.owning))
			old.beat() // its partition is free now
			old.join()
			old.sync()
			old.beat()
			c.describeConsumers(g)
			c.askIn(5, leaving(g, 5, "x", old.id))
			old.beat()
			a.ask(a.beat())
		}},
		{"wrong requests of a classic member", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			a := c.member(g, "+", t)
			for _, change := range []func(*kmsg.JoinGroupRequest){
				func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" },
				func(r *kmsg.JoinGroupRequest) { r.Protocols = nil },
				func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1 },
				func(r *kmsg.JoinGroupRequest) { r.MemberID, r.Protocols[0].Metadata = "x", []byte{0} },
			} {
				req := old.joining()
				change(req)
				c.ask(req)
			}
			old.join()
			other := (&classicMember{c: c, group: g, topic: t}).joining()
			other.Protocols[0].Name = "other"
			c.ask(other)
			for _, change := range []func(*kmsg.SyncGroupRequest){
				func(r *kmsg.SyncGroupRequest) { r.Generation++ },
				func(r *kmsg.SyncGroupRequest) { r.MemberID = "x" },
				func(r *kmsg.SyncGroupRequest) { r.MemberID, r.Generation = "+", a.epoch },
				func(r *kmsg.SyncGroupRequest) { r.Protocol = ptr("other") },
				func(r *kmsg.SyncGroupRequest) { r.ProtocolType = ptr("connect") },
				func(r *kmsg.SyncGroupRequest) { r.InstanceID = ptr("i") },
			} {
				req := old.syncing()
				change(req)
				c.ask(req)
			}
			c.askIn(4, beating(g, old.id, old.generation+1))
			c.askIn(4, beating(g, "x", old.generation))
			c.askIn(4, beating(g, "+", a.epoch))
			for _, version := range []int16{8, 9} {
				for _, generation := range []int32{old.generation, old.generation + 1, old.generation - 1} {
					c.askIn(version, c.commitAs(g, old.id, generation, t, 0))
				}
			}
		}},
		{"a classic member of an old version", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			c.member(g, "+", t)
			c.askIn(3, old.joining())
		}},
		{"an assignment with user data", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			old.lead([]byte("data"), 0, 1)
			c.ask(c.consumer(g, "+").joining([]string{t}))
			old.beat()
		}},
		{"an assignment that is not a consumer's", 1, 0, func(c *conversation) {
			g, t, _ := begin(c)
			c.stable(g)
			c.ask(c.consumer(g, "+").joining([]string{t}))
			c.describeClassic(g)
		}},
		{"a join that waits", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			old.lead(nil, 0, 1)
			o := c.beside()
			defer o.close()
			second := &classicMember{c: o, group: g, topic: t}
			second.id = o.quietly(second.joining()).(*kmsg.JoinGroupResponse).MemberID
			req := second.joining()
			o.begin(req)
			c.rebalancing(g, &kmsg.JoinGroupResponse{MemberID: old.id, Generation: old.generation})
			c.ask(c.consumer(g, "+").joining([]string{t}))
			o.receive(req, true)
			c.responses = append(c.responses, o.responses...)
			old.beat()
		}},
		{"a static member changes its protocol", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			old.instance = ptr("i")
			old.lead(nil, 0, 1)
			a := c.consumer(g, "+")
			a.ask(a.joining([]string{t}, asInstance("i")))
			old.beat()
			c.describeConsumers(g)
			c.ask(a.at(-2, asInstance("i")))
			old.id = ""
			old.join()
			old.sync()
			c.describeConsumers(g)
			c.describeClassic(g)
		}},
		{"an empty group takes the type of its next member", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			a := c.member(g, "+", t)
			c.quietly(c.commitAs(g, "+", a.epoch, t, 0))
			c.quietly(a.at(-1))
			old.lead(nil, 0, 1)
			c.describeConsumers(g)
			c.askIn(5, leaving(g, 5, old.id))
			a.ask(a.joining([]string{t}))
			c.ask(fetchingAll(9, g))
		}},
		{"an administrator removes members", 1, 0, func(c *conversation) {
			g, t, _ := begin(c)
			c.member(g, "+", t)
			s := c.consumer(g, "s")
			s.quietly(s.joining([]string{t}, asInstance("i")))
			req := leaving(g, 5)
			req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: "x", InstanceID: ptr("i")}, {InstanceID: ptr("other")}, {InstanceID: ptr("i")}, {MemberID: "+"}}
			c.askIn(5, req)
			c.describeConsumers(g)
		}},
		{"a classic member and a share group", 1, 0, func(c *conversation) {
			g, t, old := begin(c)
			w := c.worker(g, "w", t)
			old.join()
			old.id, old.generation = "w", w.epoch
			old.sync()
			old.beat()
			c.askIn(5, leaving(g, 5, "w"))
		}},
	}
}
