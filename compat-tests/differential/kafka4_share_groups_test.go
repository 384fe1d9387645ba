package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Members and offsets of share groups.

func init() {
	newest[76], newest[77], newest[90], newest[91], newest[92] = 1, 1, 1, 0, 0
	groupAPIs = append(groupAPIs,
		api{76, "kafka4_share_group_heartbeat", shareHeartbeatCases()},
		api{77, "kafka4_share_group_describe", shareDescribeCases()},
		api{90, "kafka4_describe_share_group_offsets", describeShareOffsetsCases()},
		api{91, "kafka4_alter_share_group_offsets", alterShareOffsetsCases()},
		api{92, "kafka4_delete_share_group_offsets", deleteShareOffsetsCases()},
	)
}

type (
	heartbeat76 = kmsg.ShareGroupHeartbeatRequest
	response76  = kmsg.ShareGroupHeartbeatResponse
)

// worker is a member of a share group, with its share session for partition 0 of one topic.
type worker struct {
	c          *conversation
	group, id  string
	epoch      int32
	partitions int // in its last assignment

	topic   string
	topicID [16]byte
	session int32 // the epoch of its next request
}

func (w *worker) at(epoch int32, topics ...string) *heartbeat76 {
	return &heartbeat76{Version: newest[76], GroupID: w.group, MemberID: w.id, MemberEpoch: epoch, SubscribedTopicNames: topics}
}

func (w *worker) take(resp kmsg.Response) {
	r, _ := resp.(*response76)
	if r == nil || r.ErrorCode != 0 {
		return
	}
	if w.epoch = r.MemberEpoch; r.Assignment != nil {
		w.partitions = 0
		for _, t := range r.Assignment.TopicPartitions {
			w.partitions += len(t.Partitions)
		}
	}
}

// beat sends and records a heartbeat. Without topics, the subscription stays.
func (w *worker) beat(topics ...string) { w.take(w.c.ask(w.at(w.epoch, topics...))) }

// until sends heartbeats until the worker's number of partitions is the expected one.
func (w *worker) until(expected func(partitions int) bool) *response76 {
	w.c.t.Helper()
	return until(w.c, func() kmsg.Request { return w.at(w.epoch) }, func(r *response76) bool {
		w.take(r)
		return expected(w.partitions)
	})
}

func (w *worker) untilShown(partitions int) {
	w.c.t.Helper()
	w.c.show(w.until(func(n int) bool { return n == partitions }))
}

// worker adds a member to a share group and waits until it has partitions. It records no responses.
func (c *conversation) worker(group, id, topic string) *worker {
	c.t.Helper()
	w := &worker{c: c, group: group, id: id, topic: topic, topicID: c.id(topic)}
	w.take(c.quietly(w.at(0, topic)))
	w.until(func(n int) bool { return n > 0 })
	return w
}

// leave closes the worker's session and leaves the group.
func (w *worker) leave() {
	if w.session > 0 {
		w.session = -1
		w.c.quietly(w.acknowledging())
	}
	w.c.quietly(w.at(-1))
}

func (c *conversation) describeWorkers(groups ...string) {
	c.ask(&kmsg.ShareGroupDescribeRequest{Version: newest[77], GroupIDs: groups})
}

func shareHeartbeatCases() []spec {
	return []spec{
		{"a member", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			w := &worker{c: c, group: g, id: "w"}
			w.beat(t)
			w.untilShown(2)
			w.beat()
			w.beat(t)
			c.ask(w.at(-1))
			c.ask(w.at(-1))
			c.ask(w.at(w.epoch))
			c.ask(w.at(0, t))
		}},
		{"invalid requests", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			w := &worker{c: c, group: g, id: "w"}
			for _, change := range []func(*heartbeat76){
				func(r *heartbeat76) { r.GroupID = "" },
				func(r *heartbeat76) { r.GroupID = " " },
				func(r *heartbeat76) { r.MemberID = "" },
				func(r *heartbeat76) { r.MemberID = " " },
				func(r *heartbeat76) { r.MemberID = strings.Repeat("x", 37) },
				func(r *heartbeat76) { r.RackID = ptr("") },
				func(r *heartbeat76) { r.SubscribedTopicNames = nil },
				func(r *heartbeat76) { r.SubscribedTopicNames = []string{} },
				func(r *heartbeat76) { r.MemberEpoch = -2 },
				func(r *heartbeat76) { r.MemberEpoch, r.MemberID = -1, "" },
			} {
				req := w.at(0, t)
				change(req)
				c.ask(req)
			}
			c.describeWorkers(g)
			w.id = strings.Repeat("x", 36)
			w.beat(c.topic("none"))
		}},
		{"an unknown group", 0, 0, func(c *conversation) {
			w := &worker{c: c, group: c.group("g"), id: "w"}
			c.ask(w.at(1))
			c.ask(w.at(-1))
			c.describeWorkers(w.group)
		}},
		{"members and epochs", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			w, x := c.worker(g, "w", t), &worker{c: c, group: g, id: "x"}
			c.ask(x.at(w.epoch))
			c.ask(x.at(-1))
			c.ask(w.at(w.epoch + 1))
			first := w.epoch
			w.beat(t, c.topic("none"))
			c.ask(w.at(first)) // the response was lost
			w.beat(t)
			c.ask(w.at(first))
			c.ask(w.at(0, t))
		}},
		{"more members than partitions, and a full group", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			w := c.worker(g, "w", t)
			for _, id := range []string{"a", "b", "d", "e", "f"}[:largestGroup] {
				(&worker{c: c, group: g, id: id}).beat(t)
			}
			w.beat()
			c.ask(w.at(0, t))
			c.describeWorkers(g)
		}},
		{"subscriptions and topics change", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			w := c.worker(g, "w", t)
			w.beat(t, c.topic("u"))
			u := c.newTopic("u", 2)
			w.untilShown(3)
			c.grow(u, 3)
			w.untilShown(4)
			w.beat(u)
			c.remove(u)
			w.untilShown(0)
			w.take(c.ask(w.at(w.epoch, []string{}...)))
			c.describeWorkers(g)
		}},
		{"groups of other types", 0, 0, func(c *conversation) {
			t := c.newTopic("t", 1)
			classic, offsets, modern, empty := c.group("classic"), c.group("offsets"), c.group("consumer"), c.group("empty")
			c.stable(classic)
			c.quietly(committing(offsets, t, 0, 1))
			c.member(modern, "a", t)
			c.quietly(c.member(empty, "a", t).at(-1))
			for _, g := range []string{classic, offsets, modern, empty} {
				w := &worker{c: c, group: g, id: "w"}
				c.ask(w.at(0, t))
				c.ask(w.at(1))
			}
		}},
		{"an empty share group stays one", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			c.worker(g, "w", t).leave()
			c.ask(c.consumer(g, "a").joining([]string{t}))
			c.askIn(9, joining(g, ""))
			c.askIn(9, committing(g, t, 0, 1))
		}},
		{"settings of the group", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.setForGroup(g, "share.heartbeat.interval.ms", "7000")
			c.worker(g, "w", c.newTopic("t", 1)).beat()
		}},
	}
}

func shareDescribeCases() []spec {
	return []spec{
		{"states", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			w := c.worker(g, "w", t)
			c.describeWorkers(g)
			req := w.at(w.epoch)
			req.RackID = ptr("r")
			c.quietly(req)
			c.describeWorkers(g)
			w.leave()
			c.describeWorkers(g)
		}},
		{"several, twice, none, without a name", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.worker(g, "w", c.newTopic("t", 1))
			c.describeWorkers(g, c.group("unknown"), g, "")
			c.describeWorkers()
		}},
		{"groups of other types", 0, 0, func(c *conversation) {
			classic, modern := c.group("classic"), c.group("consumer")
			c.stable(classic)
			c.member(modern, "a", c.newTopic("t", 1))
			c.describeWorkers(classic, modern)
		}},
		{"authorized operations", 0, 0, func(c *conversation) {
			g := c.group("g")
			c.worker(g, "w", c.newTopic("t", 1))
			c.ask(&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g, c.group("unknown")}, IncludeAuthorizedOperations: true})
		}},
	}
}

// describingOffsets asks for partitions of a topic, or for all topics if it is "".
func describingOffsets(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	if topic != "" {
		g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Version: newest[90], Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func (c *conversation) shareOffsets(group, topic string, partitions ...int32) {
	c.ask(describingOffsets(group, topic, partitions...))
}

func describeShareOffsetsCases() []spec {
	return []spec{
		{"a queue", 0, 0, func(c *conversation) {
			w := c.queue(3)
			c.shareOffsets(w.group, w.topic, 0) // before the first fetch
			w.open()
			c.quietly(w.acknowledging(ack(0, 0, accept)))
			c.shareOffsets(w.group, w.topic, 0)
			c.quietly(w.acknowledging(ack(2, 3, accept), ack(4, 4, reject), ack(5, 5, release)))
			c.shareOffsets(w.group, w.topic, 0)
			c.quietly(w.acknowledging(ack(1, 1, accept)))
			c.shareOffsets(w.group, "")
		}},
		{"unknown topics and partitions", 0, 0, func(c *conversation) {
			w := c.queue(0)
			c.shareOffsets(w.group, c.topic("none"), 0, 1)
			c.shareOffsets(w.group, c.newTopic("other", 1), 0)
			c.shareOffsets(w.group, w.topic, 7)
			c.shareOffsets(w.group, w.topic)
			none := describingOffsets(w.group, "")
			none.Groups[0].Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{}
			c.ask(none)
		}},
		{"other groups", 0, 0, func(c *conversation) {
			t, modern := c.newTopic("t", 1), c.group("consumer")
			c.member(modern, "a", t)
			for _, g := range []string{c.group("unknown"), modern, ""} {
				c.shareOffsets(g, "")
				c.shareOffsets(g, t, 0)
			}
			c.ask(&kmsg.DescribeShareGroupOffsetsRequest{})
		}},
	}
}

// alterOffsets sets start offsets. Its arguments alternate between partition and offset.
func (c *conversation) alterOffsets(group, topic string, offsets ...int64) {
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
	for i := 0; i < len(offsets); i += 2 {
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(offsets[i]), StartOffset: offsets[i+1]})
	}
	c.ask(&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{t}})
}

func alterShareOffsetsCases() []spec {
	return []spec{
		{"a queue", 0, 0, func(c *conversation) {
			w := c.queue(3)
			w.open()
			c.quietly(w.acknowledging(ack(0, 5, accept)))
			c.alterOffsets(w.group, w.topic, 0, 2)
			w.leave()
			c.alterOffsets(w.group, w.topic, 0, 2)
			c.shareOffsets(w.group, "")
			c.show(c.worker(w.group, "v", w.topic).open())
		}},
		{"a new group", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 2)
			c.fill(t, 0, 2)
			c.alterOffsets(g, t, 0, 1)
			c.describeWorkers(g)
			c.shareOffsets(g, "")
			c.show(c.worker(g, "w", t).open())
		}},
		{"unknown topics and partitions", 0, 0, func(c *conversation) {
			g, t := c.group("g"), c.newTopic("t", 1)
			c.alterOffsets(g, c.topic("none"), 0, 0)
			c.alterOffsets(g, t, 7, 0)
			c.alterOffsets(g, t, 0, 0, 7, 0)
			c.alterOffsets(g, t)
			c.ask(&kmsg.AlterShareGroupOffsetsRequest{GroupID: g})
			c.shareOffsets(g, "")
		}},
		{"other groups", 0, 0, func(c *conversation) {
			t, modern, offsets := c.newTopic("t", 1), c.group("consumer"), c.group("offsets")
			c.member(modern, "a", t)
			c.quietly(committing(offsets, t, 0, 1))
			for _, g := range []string{modern, offsets, ""} {
				c.alterOffsets(g, t, 0, 0)
			}
		}},
	}
}

func deleteShareOffsetsCases() []spec {
	ask := func(c *conversation, group string, topics ...string) {
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
		for _, topic := range topics {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
		}
		c.ask(req)
	}
	return []spec{
		{"a queue", 0, 0, func(c *conversation) {
			w := c.queue(2)
			w.open()
			c.quietly(w.acknowledging(ack(0, 1, accept)))
			ask(c, w.group, w.topic)
			w.leave()
			ask(c, w.group, w.topic)
			c.shareOffsets(w.group, "")
			c.shareOffsets(w.group, w.topic, 0)
			ask(c, w.group, w.topic)
			c.describeWorkers(w.group)
		}},
		{"unknown topics", 0, 0, func(c *conversation) {
			w := c.queue(0)
			w.leave()
			ask(c, w.group, c.topic("none"), c.newTopic("other", 1), w.topic)
			ask(c, w.group)
		}},
		{"other groups", 0, 0, func(c *conversation) {
			t, modern := c.newTopic("t", 1), c.group("consumer")
			c.member(modern, "a", t)
			for _, g := range []string{c.group("unknown"), modern, ""} {
				ask(c, g, t)
			}
		}},
	}
}
