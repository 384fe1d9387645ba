package differential

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Share sessions and the states of records. Each batch of these cases has two records.

func init() {
	newest[78], newest[79] = 2, 2
	groupAPIs = append(groupAPIs,
		api{78, "kafka4_share_fetch", append(shareSessionCases(), shareDeliveryCases()...)},
		api{79, "kafka4_share_acknowledge", shareAcknowledgeCases()},
	)
}

type (
	fetch78       = kmsg.ShareFetchRequest
	acknowledge79 = kmsg.ShareAcknowledgeRequest
	ackBatch      = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
)

// The types of acknowledgements.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

func ack(first, last int64, types ...int8) ackBatch {
	return ackBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// queue returns the only worker of a new group that reads a topic with some batches from its start.
// The settings of the group alternate between name and value.
func (c *conversation) queue(batches int, settings ...string) *worker {
	c.t.Helper()
	g := c.group("g")
	settings = append([]string{"share.auto.offset.reset", "earliest"}, settings...)
	for i := 0; i < len(settings); i += 2 {
		c.setForGroup(g, settings[i], settings[i+1])
	}
	t := c.newTopic("t", 1)
	c.fill(t, 0, batches)
	return c.worker(g, "w", t)
}

// colleague adds a worker with a connection of its own. The caller must call the returned function at the end.
func (w *worker) colleague() (v *worker, end func()) {
	o := w.c.beside()
	return o.worker(w.group, "v", w.topic), o.close
}

// fetching returns the next fetch of the session. It waits only a moment for records.
func (w *worker) fetching(acks ...ackBatch) *fetch78 {
	req := kmsg.NewPtrShareFetchRequest()
	req.Version, req.GroupID, req.MemberID, req.ShareSessionEpoch = newest[78], &w.group, &w.id, w.session
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = 100, 1, 1<<20, 500, 500
	if w.session == 0 || len(acks) > 0 {
		p := kmsg.ShareFetchRequestTopicPartition{}
		for _, a := range acks {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
		}
		req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}}
	}
	w.session++
	return req
}

// taking returns a fetch that waits until it gets records.
func (w *worker) taking(changes ...func(*fetch78)) *fetch78 {
	req := w.fetching()
	req.MaxWaitMillis = int32(patience.Milliseconds() / 2)
	for _, change := range changes {
		change(req)
	}
	return req
}

// open starts the session and takes all records, without recording the response.
func (w *worker) open() kmsg.Response { return w.c.quietly(w.taking()) }

func atMost(records int32) func(*fetch78) {
	return func(r *fetch78) { r.MaxRecords, r.BatchSize = records, records }
}

func exactly(records int32) func(*fetch78) {
	return func(r *fetch78) { r.MaxRecords, r.BatchSize, r.ShareAcquireMode = records, records, 1 }
}

// acknowledging returns the next request of the session.
func (w *worker) acknowledging(acks ...ackBatch) *acknowledge79 {
	req := &acknowledge79{Version: newest[79], GroupID: &w.group, MemberID: &w.id, ShareSessionEpoch: w.session}
	if len(acks) > 0 {
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: w.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}}}}
	}
	w.session++
	return req
}

// sent sends a request of a worker with another connection, and records the response in this conversation.
func (c *conversation) sent(w *worker, req kmsg.Request) {
	w.c.ask(req)
	c.responses, w.c.responses = append(c.responses, w.c.responses...), nil
}

func shareSessionCases() []spec {
	return []spec{
		{"a session", 0, 0, func(c *conversation) {
			w := c.queue(2)
			c.ask(w.taking())
			c.ask(w.fetching())
			c.ask(w.fetching(ack(0, 1, accept)))
			c.fill(w.topic, 0, 1)
			c.ask(w.taking())
			w.session = -1
			c.ask(w.fetching(ack(2, 2, accept)))
			w.session = 1
			c.ask(w.fetching())
			w.session = 0
			c.ask(w.taking()) // the end of the session has released the others
		}},
		{"epochs", 0, 0, func(c *conversation) {
			w := c.queue(1)
			for _, epoch := range []int32{1, -1, -2} {
				w.session = epoch
				c.ask(w.fetching())
			}
			w.session = 0
			c.ask(w.fetching(ack(0, 0, accept)))
			w.session = 0
			c.ask(w.taking())
			for _, epoch := range []int32{2, -2, 1, 1, 2} {
				w.session = epoch
				c.ask(w.fetching())
			}
		}},
		{"a session is opened again", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			w.session = 0
			c.ask(w.fetching())
			c.ask(w.fetching(ack(0, 1, accept)))
		}},
		{"invalid ids", 0, 0, func(c *conversation) {
			w := c.queue(1)
			for _, change := range []func(*fetch78){
				func(r *fetch78) { r.GroupID = nil },
				func(r *fetch78) { r.GroupID = ptr("") },
				func(r *fetch78) { r.MemberID = nil },
				func(r *fetch78) { r.MemberID = ptr("") },
				func(r *fetch78) { r.MemberID = ptr(strings.Repeat("x", 37)) },
			} {
				w.session = 0
				c.ask(w.taking(change, func(r *fetch78) { r.MaxWaitMillis = 100 }))
			}
		}},
		{"unknown topics and partitions", 0, 0, func(c *conversation) {
			w := c.queue(0)
			for _, change := range []func(*fetch78){
				func(r *fetch78) { r.Topics[0].TopicID = invented },
				func(r *fetch78) { r.Topics[0].Partitions[0].Partition = 7 },
				func(r *fetch78) { r.Topics[0].Partitions[0].Partition = -1 },
				func(r *fetch78) { r.Topics[0].Partitions = nil },
				func(r *fetch78) { r.Topics = nil },
			} {
				w.session = 0
				c.ask(w.taking(change, func(r *fetch78) { r.MaxWaitMillis = 100 }))
				c.ask(w.fetching())
			}
		}},
		{"a partition that the group was not assigned", 0, 0, func(c *conversation) {
			w := c.queue(0)
			other := c.newTopic("other", 1)
			c.fill(other, 0, 1)
			w.topicID = c.id(other)
			c.ask(w.taking())
		}},
		{"somebody who is no member", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.id = "x"
			c.ask(w.taking())
		}},
		{"a forgotten partition", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			c.fill(w.topic, 0, 1)
			req := w.fetching()
			req.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: w.topicID, Partitions: []int32{0}}}
			c.ask(req)
			c.ask(w.acknowledging(ack(0, 1, accept)))
			c.ask(w.taking(func(r *fetch78) {
				r.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: w.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
			}))
		}},
		{"a lost connection", 0, 0, func(c *conversation) {
			w := c.queue(1)
			v, end := w.colleague()
			v.open()
			end()
			c.ask(w.taking())
			v.c = c
			c.ask(v.fetching())
		}},
		{"a deleted topic", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			c.remove(w.topic)
			c.ask(w.fetching(ack(0, 1, accept)))
		}},
		{"wrong acknowledgements", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			c.ask(w.fetching(ack(1, 0, accept)))
			c.ask(w.fetching(ack(5, 6, accept)))
			c.fill(w.topic, 0, 1)
			c.ask(w.fetching(ack(0, 1, 9)))
		}},
		{"renewals", 2, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			c.fill(w.topic, 0, 1)
			renewing := func(changes ...func(*fetch78)) {
				req := w.fetching(ack(0, 1, renew))
				req.IsRenewAck, req.MaxBytes, req.MinBytes, req.MaxRecords, req.MaxWaitMillis = true, 0, 0, 0, 0
				for _, change := range changes {
					change(req)
				}
				c.ask(req)
			}
			renewing()
			renewing(func(r *fetch78) { r.MaxBytes = 1 })
			renewing(func(r *fetch78) { r.MinBytes = 1 })
			renewing(func(r *fetch78) { r.MaxRecords = 1 })
			renewing(func(r *fetch78) { r.MaxWaitMillis = 1 })
			renewing() // shows whether the refused requests have used their epochs
		}},
	}
}

func shareDeliveryCases() []spec {
	return []spec{
		{"limits", 0, 0, func(c *conversation) {
			w := c.queue(8)
			c.ask(w.taking(atMost(1)))
			c.ask(w.taking(atMost(3)))
			c.ask(w.taking(func(r *fetch78) { r.MaxBytes = 1 }))
			c.ask(w.taking(func(r *fetch78) { r.BatchSize = 4 }))
		}},
		{"a strict limit", 2, 0, func(c *conversation) {
			w := c.queue(3)
			c.ask(w.taking(exactly(1)))
			c.ask(w.taking(exactly(1)))
			c.ask(w.taking(exactly(3)))
			c.ask(w.acknowledging(ack(0, 4, accept, release, accept, release, release)))
			c.ask(w.taking(exactly(2)))
		}},
		{"two workers", 0, 0, func(c *conversation) {
			w := c.queue(2)
			v, end := w.colleague()
			defer end()
			c.ask(w.taking(atMost(2)))
			c.sent(v, v.taking())
			c.ask(w.acknowledging(ack(0, 0, release)))
			c.sent(v, v.taking())
			c.ask(w.fetching())
		}},
		{"the delivery limit", 0, 0, func(c *conversation) {
			w := c.queue(1, "share.delivery.count.limit", "2")
			c.ask(w.taking())
			c.ask(w.acknowledging(ack(0, 1, accept, release)))
			c.ask(w.taking())
			c.ask(w.acknowledging(ack(1, 1, release)))
			c.ask(w.fetching())
			c.shareOffsets(w.group, "")
		}},
		{"fewer records in later attempts", 0, 0, func(c *conversation) {
			w := c.queue(0)
			c.quietly(produceTo(w.topic, 0, newBatch(strings.Split("abcdefghijklmnop", "")...).bytes()))
			for range 6 {
				var acks []ackBatch
				for _, t := range c.ask(w.taking()).(*kmsg.ShareFetchResponse).Topics {
					for _, r := range t.Partitions[0].AcquiredRecords {
						acks = append(acks, ack(r.FirstOffset, r.LastOffset, release))
					}
				}
				c.quietly(w.acknowledging(acks...))
			}
		}},
		{"a lock runs out", 1, 1, func(c *conversation) {
			w := c.queue(1, "share.record.lock.duration.ms", "1000")
			v, end := w.colleague()
			defer end()
			c.ask(w.taking())
			c.sent(v, v.taking())
			c.ask(w.acknowledging(ack(0, 1, accept)))
		}},
		{"the limit of locks", 0, 0, func(c *conversation) {
			w := c.queue(0, "share.partition.max.record.locks", "100")
			for range 3 {
				c.quietly(produceTo(w.topic, 0, newBatch(make([]string, 50)...).bytes()))
			}
			c.ask(w.taking())
			c.ask(w.fetching())
			c.ask(w.acknowledging(ack(50, 99, accept)))
			c.ask(w.fetching())
			c.ask(w.acknowledging(ack(0, 49, accept)))
			c.ask(w.taking())
		}},
		{"the start at the end", 0, 0, func(c *conversation) {
			w := c.queue(1, "share.auto.offset.reset", "latest")
			c.ask(w.taking(func(r *fetch78) { r.MaxWaitMillis = 500 }))
			if !c.target.kraft { // on a slow machine, the fetch ends before we have chosen the start; Kafka does not show its choice
				until(c, func() kmsg.Request { return describingOffsets(w.group, w.topic, 0) }, func(r *kmsg.DescribeShareGroupOffsetsResponse) bool {
					return r.Groups[0].Topics[0].Partitions[0].StartOffset >= 0
				})
			}
			c.fill(w.topic, 0, 1)
			c.ask(w.taking())
		}},
		{"the start at a time", 0, 0, func(c *conversation) {
			w := c.queue(2, "share.auto.offset.reset", "by_duration:P15000D") // the records are younger
			c.ask(w.taking())
		}},
		{"deleted records", 0, 0, func(c *conversation) {
			w := c.queue(3)
			c.ask(w.taking(atMost(2)))
			c.ask(w.acknowledging(ack(0, 1, release)))
			req := &kmsg.DeleteRecordsRequest{TimeoutMillis: 10000}
			req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: w.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 4}}}}
			c.quietly(req)
			c.show(until(c, func() kmsg.Request { return w.fetching() }, hasRecords))
		}},
		{"transactions, uncommitted", 0, 0, func(c *conversation) { shareTransactions(c, "read_uncommitted") }},
		{"transactions, committed", 0, 0, func(c *conversation) { shareTransactions(c, "read_committed") }},
	}
}

func hasRecords(r *kmsg.ShareFetchResponse) bool {
	return len(r.Topics) > 0 && len(r.Topics[0].Partitions[0].AcquiredRecords) > 0
}

// shareTransactions fetches an aborted transaction, a committed one and an open one.
func shareTransactions(c *conversation, isolation string) {
	w := c.queue(0, "share.isolation.level", isolation)
	p := c.transactional("p")
	for i, commit := range []bool{false, true} {
		p.add(w.topic, 0)
		c.quietly(p.send(w.topic, 0, int32(2*i), "a", "b"))
		c.quietly(p.ending(commit))
		p.settled()
	}
	p.add(w.topic, 0)
	c.quietly(p.send(w.topic, 0, 4, "c", "d"))
	c.norm.strip = map[string]bool{"Records": true} // a marker has the coordinator's epoch
	c.ask(w.taking())
	c.quietly(p.ending(false))
}

func shareAcknowledgeCases() []spec {
	return []spec{
		{"all types", 0, 0, func(c *conversation) {
			w := c.queue(4)
			w.open()
			c.ask(w.acknowledging(ack(0, 1, accept)))
			c.ask(w.acknowledging(ack(2, 2, release), ack(3, 3, reject)))
			c.ask(w.acknowledging(ack(4, 7, gap, accept, release, reject)))
			c.ask(w.acknowledging())
			c.ask(w.taking())
			c.shareOffsets(w.group, "")
		}},
		{"invalid batches", 0, 0, func(c *conversation) {
			w := c.queue(2)
			w.open()
			for _, acks := range [][]ackBatch{
				{ack(1, 0, accept)},
				{ack(0, 2, accept), ack(1, 3, accept)},
				{ack(2, 3, accept), ack(0, 1, accept)},
				{ack(0, 1)},
				{ack(0, 2, accept, accept)},
				{ack(0, 0, accept, accept)},
				{ack(0, 1, 5)},
				{ack(0, 1, -1)},
				{ack(0, 1, renew)}, // without IsRenewAck
			} {
				c.ask(w.acknowledging(acks...))
			}
			c.ask(w.acknowledging(ack(0, 3, accept)))
		}},
		{"batches that share an offset", 0, 0, func(c *conversation) {
			w := c.queue(2)
			w.open()
			c.ask(w.acknowledging(ack(0, 1, accept), ack(1, 3, accept)))
			c.ask(w.acknowledging(ack(0, 3, accept)))
		}},
		{"records that the worker does not hold", 0, 0, func(c *conversation) {
			w := c.queue(4)
			v, end := w.colleague()
			defer end()
			c.quietly(w.taking(atMost(4)))
			v.c.quietly(v.taking(atMost(2)))
			c.ask(w.acknowledging(ack(4, 5, accept)))                    // another worker's
			c.ask(w.acknowledging(ack(6, 7, accept)))                    // not delivered
			c.ask(w.acknowledging(ack(100, 1<<62, accept)))              // not in the log
			c.ask(w.acknowledging(ack(0, 1, accept), ack(4, 4, accept))) // the first is undone
			c.ask(w.acknowledging(ack(2, 5, accept)))
			c.ask(w.acknowledging(ack(2, 2, accept)))
			c.ask(w.acknowledging(ack(2, 2, accept))) // twice
			c.ask(w.acknowledging(ack(3, 3, release)))
			c.ask(w.acknowledging(ack(3, 3, accept))) // released
			c.ask(w.acknowledging(ack(0, 1, accept)))
			c.ask(w.acknowledging(ack(0, 1, reject))) // below the start offset
			c.shareOffsets(w.group, "")
		}},
		{"a range beyond the delivered records", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			c.ask(w.acknowledging(ack(0, 5, accept)))
			c.ask(w.acknowledging(ack(0, 1, accept)))
		}},
		{"epochs", 0, 0, func(c *conversation) {
			w := c.queue(2)
			for _, epoch := range []int32{0, 1, -1} {
				w.session = epoch
				c.ask(w.acknowledging(ack(0, 0, accept)))
			}
			w.session = 0
			w.open()
			for _, epoch := range []int32{0, 2, -2, 1, 1} {
				w.session = epoch
				c.ask(w.acknowledging(ack(0, 0, accept)))
			}
			w.session = -1
			c.ask(w.acknowledging(ack(1, 1, accept)))
			w.session = 2
			c.ask(w.acknowledging(ack(2, 2, accept)))
			w.session = 0
			c.ask(w.taking())
		}},
		{"invalid ids", 0, 0, func(c *conversation) {
			w := c.queue(1)
			w.open()
			for _, change := range []func(*acknowledge79){
				func(r *acknowledge79) { r.GroupID = nil },
				func(r *acknowledge79) { r.GroupID = ptr("") },
				func(r *acknowledge79) { r.MemberID = nil },
				func(r *acknowledge79) { r.MemberID = ptr("") },
				func(r *acknowledge79) { r.MemberID = ptr("x") },
			} {
				w.session = 1
				req := w.acknowledging(ack(0, 0, accept))
				change(req)
				c.ask(req)
			}
		}},
		{"unknown topics and partitions", 0, 0, func(c *conversation) {
			w := c.queue(1)
			other := c.id(c.newTopic("other", 1))
			w.open()
			for _, change := range []func(*acknowledge79){
				func(r *acknowledge79) { r.Topics[0].TopicID = invented },
				func(r *acknowledge79) { r.Topics[0].TopicID = other },
				func(r *acknowledge79) { r.Topics[0].Partitions[0].Partition = 7 },
				func(r *acknowledge79) { r.Topics[0].Partitions[0].AcknowledgementBatches = nil },
				func(r *acknowledge79) { r.Topics[0].Partitions = nil },
			} {
				req := w.acknowledging(ack(0, 0, accept))
				change(req)
				c.ask(req)
			}
		}},
		{"renewals", 2, 0, func(c *conversation) { shareRenewals(c, "true") }},
		{"renewals are turned off", 2, 0, func(c *conversation) { shareRenewals(c, "false") }},
	}
}

func shareRenewals(c *conversation, enabled string) {
	w := c.queue(2, "share.renew.acknowledge.enable", enabled)
	w.open()
	for _, a := range []ackBatch{ack(0, 1, renew), ack(2, 3, accept, renew), ack(2, 2, renew), ack(0, 1, accept)} {
		req := w.acknowledging(a)
		req.IsRenewAck = true
		c.ask(req)
	}
}
