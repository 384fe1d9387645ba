package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Consumer groups with the protocol of Kafka 4. Cases with several members use the assignor range,
// because uniform does not specify who gets which partition.

func init() {
	newest[68], newest[69] = 1, 1
	groupAPIs = append(groupAPIs,
		api{68, "kafka4_consumer_group_heartbeat", consumerHeartbeatCases()},
		api{69, "kafka4_consumer_group_describe", consumerDescribeCases()},
	)
}

// until repeats a request until its response is the expected one, and records only that response.
func until[R kmsg.Response](c *conversation, next func() kmsg.Request, done func(R) bool) R {
	c.t.Helper()
	var resp R
	poller.UntilNil(c.t, c.target.name+" gives the expected response", func() error {
		req := next()
		req.SetVersion(newest[req.Key()])
		if req.Key() == c.key {
			req.SetVersion(c.version)
		}
		var responded bool
		resp, responded = c.exchange(req, false).(R)
		if !responded {
			c.t.Fatalf("%s: no response to %s", c.target.name, kmsg.NameForKey(req.Key()))
		}
		if !done(resp) {
			return fmt.Errorf("the last response to %s is %+v", kmsg.NameForKey(req.Key()), resp)
		}
		return nil
	})
	return resp
}

// show records a response that was received quietly.
func (c *conversation) show(resp kmsg.Response) { c.note(true, c.norm.response(resp)) }

func (c *conversation) grow(topic string, partitions int32) {
	c.t.Helper()
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis, req.Topics = 15000, []kmsg.CreatePartitionsRequestTopic{growing(topic, partitions)}
	c.quietly(req)
	c.await("a new partition", func() bool { return c.endOffsetCode(topic, partitions-1) == 0 })
}

type (
	heartbeat68 = kmsg.ConsumerGroupHeartbeatRequest
	response68  = kmsg.ConsumerGroupHeartbeatResponse
)

// consumer is a member. It remembers its epoch and its last assignment.
type consumer struct {
	c         *conversation
	group, id string
	epoch     int32
	owns      []kmsg.ConsumerGroupHeartbeatRequestTopic
}

func (c *conversation) consumer(group, id string) *consumer {
	return &consumer{c: c, group: group, id: id, owns: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
}

// at returns a heartbeat with an epoch that changes nothing else.
func (m *consumer) at(epoch int32, changes ...func(*heartbeat68)) *heartbeat68 {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = newest[68], m.group, m.id, epoch
	for _, change := range changes {
		change(req)
	}
	return req
}

func (m *consumer) beat(changes ...func(*heartbeat68)) *heartbeat68 { return m.at(m.epoch, changes...) }

// owning reports the last assignment as the member's partitions.
func (m *consumer) owning(req *heartbeat68) { req.Topics = m.owns }

func (m *consumer) joining(topics []string, changes ...func(*heartbeat68)) *heartbeat68 {
	req := m.at(0)
	req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.ServerAssignor = 60_000, topics, ptr("range")
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, change := range changes {
		change(req)
	}
	return req
}

func asInstance(id string) func(*heartbeat68) { return func(r *heartbeat68) { r.InstanceID = &id } }

func subscribing(topics ...string) func(*heartbeat68) {
	return func(r *heartbeat68) { r.SubscribedTopicNames = append([]string{}, topics...) }
}

func matching(pattern string) func(*heartbeat68) {
	return func(r *heartbeat68) { r.SubscribedTopicRegex = &pattern }
}

func (m *consumer) take(resp kmsg.Response) {
	r, _ := resp.(*response68)
	if r == nil || r.ErrorCode != 0 {
		return
	}
	if m.epoch = r.MemberEpoch; r.MemberID != nil {
		m.id = *r.MemberID
	}
	if r.Assignment != nil {
		m.owns = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, t := range r.Assignment.Topics {
			m.owns = append(m.owns, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		}
	}
}

func (m *consumer) ask(req *heartbeat68)     { m.take(m.c.ask(req)) }
func (m *consumer) quietly(req *heartbeat68) { m.take(m.c.quietly(req)) }

// until sends heartbeats until the member has so many partitions, and records the last response.
func (m *consumer) until(partitions int) {
	m.c.t.Helper()
	m.c.show(until(m.c, func() kmsg.Request { return m.beat(m.owning) }, func(r *response68) bool {
		m.take(r)
		has := 0
		for _, t := range m.owns {
			has += len(t.Partitions)
		}
		return has == partitions
	}))
}

// member adds a member to a group without recording the responses.
func (c *conversation) member(group, id string, topics ...string) *consumer {
	c.t.Helper()
	m := c.consumer(group, id)
	if m.quietly(m.joining(topics)); m.epoch <= 0 {
		c.t.Fatalf("%s: %s has not joined group %s", c.target.name, id, group)
	}
	m.quietly(m.beat(m.owning))
	return m
}

// pair returns a stable group of two members.
func (c *conversation) pair(group string, topics ...string) (a, b *consumer) {
	a, b = c.member(group, "a", topics...), c.member(group, "b", topics...)
	a.quietly(a.beat())
	a.quietly(a.beat(a.owning))
	b.quietly(b.beat())
	return a, b
}

func (c *conversation) describeConsumers(groups ...string) {
	c.ask(&kmsg.ConsumerGroupDescribeRequest{Version: newest[69], Groups: groups})
}

func consumerHeartbeatCases() []spec {
	return []spec{
		{"a member", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			a := c.consumer(g, "a")
			a.ask(a.joining([]string{t}))
			a.ask(a.beat(a.owning))
			a.ask(a.beat())
			a.ask(a.beat(a.owning, subscribing(t), func(r *heartbeat68) { r.RebalanceTimeoutMillis = 1000 })) // a full request
			a.ask(a.beat(a.owning, subscribing(t)))
			a.ask(a.beat(func(r *heartbeat68) { r.RackID = ptr("r") }))
			c.ask(a.at(-1))
			c.ask(a.at(-1))
			c.ask(a.beat())
			a.ask(a.joining([]string{t}))
		}},
		{"without a member id", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			a := c.consumer(g, "")
			for _, epoch := range []int32{1, -1} {
				c.ask(a.at(epoch))
			}
			c.ask(a.at(-2, asInstance("i")))
			a.ask(a.joining([]string{t}))
			a.ask(a.beat(a.owning))
		}},
		{"invalid requests", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			a := c.member(g, "a", t)
			b := c.consumer(g, "b")
			for _, change := range []func(*heartbeat68){
				func(r *heartbeat68) { r.Group = "" },
				func(r *heartbeat68) { r.Group = " " },
				func(r *heartbeat68) { r.InstanceID = ptr("") },
				func(r *heartbeat68) { r.InstanceID = ptr(" ") },
				func(r *heartbeat68) { r.RackID = ptr("") },
				func(r *heartbeat68) { r.RebalanceTimeoutMillis = -1 },
				func(r *heartbeat68) { r.SubscribedTopicNames = nil },
				func(r *heartbeat68) { r.Topics = nil },
				a.owning,
				func(r *heartbeat68) { r.MemberEpoch = -2 },
				func(r *heartbeat68) { r.MemberEpoch = -3 },
				func(r *heartbeat68) { r.ServerAssignor = ptr("nonsense") },
				func(r *heartbeat68) { r.ServerAssignor = ptr("") },
				func(r *heartbeat68) { r.ServerAssignor = ptr("RANGE") },
				func(r *heartbeat68) { r.ServerAssignor, r.RackID = ptr("nonsense"), ptr("") },
				func(r *heartbeat68) { r.ServerAssignor, r.MemberEpoch = ptr("nonsense"), 7 },
				func(r *heartbeat68) { r.ServerAssignor, r.MemberEpoch = ptr("nonsense"), -1 },
			} {
				c.ask(b.joining([]string{t}, change))
			}
			c.describeConsumers(g)
		}},
		{"an unknown group", 0, 0, func(c *conversation) {
			a := c.consumer(c.group("g"), "a")
			c.ask(a.at(1))
			c.ask(a.at(-1))
			c.ask(a.at(-2, asInstance("i")))
			c.describeConsumers(a.group)
		}},
		{"an unknown member", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			a, x := c.member(g, "a", t), c.consumer(g, "x")
			c.ask(x.at(a.epoch))
			c.ask(x.at(-1))
			c.ask(x.at(-2, asInstance("i")))
			c.ask(x.at(a.epoch, asInstance("i")))
			c.ask(a.beat(asInstance("i")))
		}},
		{"epochs", 0, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 2), c.newTopic("u", 1)
			a := c.member(g, "a", t)
			first := a.epoch
			a.ask(a.beat(subscribing(t, u)))
			second := a.epoch
			c.ask(a.at(second+1, a.owning))
			c.ask(a.at(first, a.owning)) // the response was lost
			c.ask(a.at(first))
			c.ask(a.at(first, func(r *heartbeat68) {
				r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: c.id(t), Partitions: []int32{0, 5}}}
			}))
			a.ask(a.beat(a.owning, subscribing(t, u, c.topic("none"))))
			c.ask(a.at(first, a.owning))
			c.ask(a.at(second, a.owning))
			a.ask(a.joining([]string{t, u})) // after it was fenced
			a.ask(a.beat(a.owning))
		}},
		{"two members", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 3)
			a, b := c.member(g, "a", t), c.consumer(g, "b")
			all := a.owns
			b.ask(b.joining([]string{t}))
			b.ask(b.beat(b.owning))
			a.ask(a.beat())
			a.ask(a.beat())
			c.ask(a.beat(func(r *heartbeat68) { r.Topics = all }))
			b.ask(b.beat())
			a.ask(a.beat(a.owning))
			b.ask(b.beat())
			b.ask(b.beat(b.owning))
			c.ask(a.at(-1))
			b.ask(b.beat())
		}},
		{"a member that has given up its partitions already", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			a, b := c.member(g, "a", t), c.member(g, "b", t)
			a.ask(a.beat(func(r *heartbeat68) { r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{} }))
			b.ask(b.beat())
		}},
		{"a member that keeps its partitions", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			a := c.consumer(g, "a")
			a.quietly(a.joining([]string{t}, func(r *heartbeat68) { r.RebalanceTimeoutMillis = 100 }))
			b := c.member(g, "b", t)
			a.ask(a.beat())
			b.until(2)
			c.ask(a.beat(a.owning))
		}},
		{"subscriptions", 0, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 2), c.newTopic("u", 1)
			a := c.consumer(g, "a")
			a.ask(a.joining([]string{}))
			a.ask(a.beat(subscribing(t, t)))
			a.ask(a.beat(a.owning, subscribing(u, t)))
			a.ask(a.beat(a.owning, subscribing(t, u)))
			a.ask(a.beat(a.owning, subscribing(u)))
			a.ask(a.beat(a.owning))
			a.ask(a.beat(subscribing()))
			a.ask(a.beat(a.owning))
			a.ask(a.beat(subscribing("not a topic!", "")))
		}},
		{"topics change", 0, 0, func(c *conversation) {
			a := c.consumer(c.group("g"), "a")
			a.ask(a.joining([]string{c.topic("t")}))
			t := c.newTopic("t", 1)
			a.until(1)
			c.grow(t, 3)
			a.until(3)
			c.remove(t)
			a.until(0)
			a.ask(a.beat(a.owning))
		}},
		{"assignors", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			assignor := func(name *string) func(*heartbeat68) { return func(r *heartbeat68) { r.ServerAssignor = name } }
			a, b, d := c.consumer(g, "a"), c.consumer(g, "b"), c.consumer(g, "d")
			a.ask(a.joining([]string{t}, assignor(nil)))
			c.describeConsumers(g)
			a.ask(a.beat(assignor(ptr("range"))))
			c.describeConsumers(g)
			b.ask(b.joining([]string{}, assignor(ptr("uniform"))))
			d.ask(d.joining([]string{}, assignor(ptr("uniform"))))
			c.describeConsumers(g)
		}},
		{"range with several topics and a static member", 0, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 5), c.newTopic("u", 2)
			c.member(g, "b", t, u)
			c.member(g, "a", t, u)
			z := c.consumer(g, "z")
			z.ask(z.joining([]string{t, u}, asInstance("i")))
			c.describeConsumers(g)
			c.member(g, "d", u)
			c.describeConsumers(g)
		}},
		{"static members", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			a, b, i := c.consumer(g, "a"), c.consumer(g, "b"), asInstance("i")
			a.ask(a.joining([]string{t}, i))
			a.ask(a.beat(a.owning, i))
			a.ask(a.beat())
			c.ask(b.joining([]string{t}, i))
			c.ask(b.at(a.epoch, i))
			c.ask(b.at(-1, i))
			c.ask(b.at(-2, i))
			c.ask(a.joining([]string{t}, i))
			c.ask(a.at(-2, i))
			c.describeConsumers(g)
			c.ask(a.beat(i))
			c.ask(a.at(-2, i))
			b.ask(b.joining([]string{t}, i))
			c.ask(a.beat(i))
			c.ask(a.beat())
			c.describeConsumers(g)
			c.ask(b.at(-1, i))
			c.describeConsumers(g)
		}},
		{"a static member returns with its id and another topic", 0, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 1), c.newTopic("u", 1)
			a, i := c.consumer(g, "a"), asInstance("i")
			a.ask(a.joining([]string{t}, i))
			c.ask(a.at(-2, i))
			a.ask(a.joining([]string{u}, i))
			c.describeConsumers(g)
		}},
		{"a full group", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			s := c.consumer(g, "s")
			s.quietly(s.joining([]string{t}, asInstance("i")))
			for _, id := range []string{"a", "b", "d", "e", "f"}[:largestGroup-1] {
				c.member(g, id, t)
			}
			x := c.consumer(g, "x")
			c.ask(x.joining([]string{t}))
			c.ask(x.at(1))
			c.ask(c.consumer(g, "a").joining([]string{t}))
			c.ask(s.at(-2, asInstance("i")))
			c.ask(x.joining([]string{t}, asInstance("i")))
		}},
		{"groups of other types", 0, 0, func(c *conversation) {
			t := c.newTopic("t", 1)
			shared, offsets, connect, left := c.group("shared"), c.group("offsets"), c.group("connect"), c.group("left")
			c.worker(shared, "w", t)
			c.quietly(committing(offsets, t, 0, 7))
			c.joined(connect, func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "connect" })
			c.quietly(leaving(left, 5, c.stable(left).MemberID))
			for _, g := range []string{shared, offsets, connect, left} {
				a := c.consumer(g, "a")
				c.ask(a.at(1))
				c.ask(a.at(-1))
				c.ask(a.joining([]string{t}))
			}
			c.ask(fetching(9, offsets, t, 0))
		}},
		{"settings of the group", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.setForGroup(g, "consumer.heartbeat.interval.ms", "7000")
			a := c.consumer(g, "a")
			a.ask(a.joining([]string{c.newTopic("t", 1)}))
			c.ask(a.at(-1))
		}},
		{"an interval between assignments", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.setForGroup(g, "consumer.assignment.interval.ms", "15000")
			t := c.newTopic("t", 2)
			a, b := c.consumer(g, "a"), c.consumer(g, "b")
			a.ask(a.joining([]string{t}))
			b.ask(b.joining([]string{t}))
			a.ask(a.beat(a.owning))
			c.describeConsumers(g)
		}},
		{"a pattern", 1, 0, func(c *conversation) {
			g := c.group("g")
			c.newTopic("t1", 1)
			c.newTopic("t2", 2)
			c.newTopic("t22", 4) // the whole name must match
			a := c.consumer(g, "a")
			a.ask(a.joining(nil, matching(c.topic(`t\d`))))
			a.until(3)
			c.describeConsumers(g)
			a.ask(a.beat(a.owning, matching("")))
			a.ask(a.beat(a.owning))
			c.describeConsumers(g)
		}},
		{"a pattern and names", 1, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 1), c.newTopic("u", 2)
			a, b := c.consumer(g, "a"), c.consumer(g, "b")
			a.ask(a.joining([]string{t}, matching(u+"|x")))
			a.until(3)
			b.ask(b.joining([]string{}, matching(u+"|x"))) // it is resolved already
			c.describeConsumers(g)
		}},
		{"patterns that do not compile", 1, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			a, b := c.member(g, "a", t), c.consumer(g, "b")
			for _, pattern := range []string{"[", "*", "a)(b", `(a)\1`, "(?=a)", "a{1001}"} {
				c.ask(b.joining(nil, matching(pattern)))
			}
			c.ask(a.beat(matching("[")))
			c.ask(a.at(a.epoch+1, matching("[")))
			c.describeConsumers(g)
			fresh := c.consumer(c.group("fresh"), "a")
			c.ask(fresh.joining(nil, matching("[")))
			c.describeConsumers(fresh.group)
		}},
	}
}

func consumerDescribeCases() []spec {
	return []spec{
		{"states", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			a, b := c.member(g, "a", t), c.consumer(g, "b")
			c.describeConsumers(g)
			b.quietly(b.joining([]string{t}, func(r *heartbeat68) { r.RackID = ptr("r") }))
			c.describeConsumers(g)
			a.quietly(a.beat())
			c.describeConsumers(g)
			a.quietly(a.beat(a.owning))
			c.describeConsumers(g)
			b.quietly(b.beat())
			c.describeConsumers(g)
			c.quietly(a.at(-1))
			c.describeConsumers(g)
			c.quietly(b.at(-1))
			c.describeConsumers(g)
		}},
		{"several, twice, none, without a name", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.member(g, "a", c.newTopic("t", 1))
			c.describeConsumers(g, c.group("unknown"), g, "")
			c.describeConsumers()
		}},
		{"groups of other types", 0, 0, func(c *conversation) {
			t, classic, offsets, shared := c.newTopic("t", 1), c.group("classic"), c.group("offsets"), c.group("shared")
			c.stable(classic)
			c.quietly(committing(offsets, t, 0, 1))
			c.worker(shared, "w", t)
			c.describeConsumers(classic, offsets, shared)
		}},
		{"a deleted topic", 0, 0, func(c *conversation) {
			g, t, u := c.group("g"), c.newTopic("t", 1), c.newTopic("u", 1)
			c.member(g, "a", t, u)
			c.remove(t)
			c.coordinatorsLearn()
			c.describeConsumers(g)
		}},
		{"authorized operations", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.member(g, "a", c.newTopic("t", 1))
			c.ask(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{g, c.group("unknown")}, IncludeAuthorizedOperations: true})
		}},
	}
}
