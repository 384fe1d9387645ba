package differential

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Version 2 of transactions, and Produce by topic id.

func init() {
	kafka4APIs = append(kafka4APIs,
		api{0, "kafka4_produce", version2ProduceCases()},
		api{26, "kafka4_end_txn", version2EndCases()},
		api{27, "kafka4_write_txn_markers", slices.Concat(since(2, writeTxnMarkersCases()), version2MarkerCases())},
		api{28, "kafka4_txn_offset_commit", slices.Concat(since(5, txnOffsetCommitCases()), version2OffsetCases())},
		api{66, "kafka4_list_transactions", slices.Concat(since(2, listTransactionsCases()), patternCases())},
	)
	for _, key := range []int16{26, 27, 28} {
		kafka4ACLRequests[key] = aclRequests[key] // its init has run, because its file comes first
	}
	kafka4ACLRequests[0] = aclRequest{"Topic Write,Topic Describe,TransactionalId Write", aclProduceByID}
}

// withIDs gives the topics of a request their ids. A topic that does not exist gets an invented one.
func (c *conversation) withIDs(req *kmsg.ProduceRequest) *kmsg.ProduceRequest {
	for i := range req.Topics {
		t := &req.Topics[i]
		if t.TopicID = c.id(t.Topic); t.TopicID == [16]byte{} {
			t.TopicID = invented
		}
	}
	return req
}

// write produces in a version 2 transaction, and records the response.
func (p *txnProducer) write(topic string, partition, sequence int32, values ...string) {
	version := int16(13)
	if p.c.key == 0 {
		version = p.c.version
	}
	p.c.askIn(version, p.c.withIDs(p.send(topic, partition, sequence, values...)))
}

// finish ends a version 2 transaction, records the response, and returns the producer of the next one.
func (p *txnProducer) finish(commit bool) *txnProducer {
	req := p.ending(commit)
	req.Version = 5
	resp := p.c.exchange(req, true).(*kmsg.EndTxnResponse)
	p.settled()
	if resp.ErrorCode != 0 {
		return p
	}
	return &txnProducer{p.c, p.name, resp.ProducerID, resp.ProducerEpoch}
}

// show records the state of the transactional id.
func (p *txnProducer) show() {
	p.c.askIn(0, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{p.name}})
}

// initAgain sends InitProducerId with the producer's id and epoch, and records the response.
func (p *txnProducer) initAgain(timeoutMS int32) *txnProducer {
	req := &kmsg.InitProducerIDRequest{TransactionalID: &p.name, TransactionTimeoutMillis: timeoutMS, ProducerID: p.id, ProducerEpoch: p.epoch}
	resp := p.c.quietly(req).(*kmsg.InitProducerIDResponse)
	for resp.ErrorCode == 51 { // we wait instead
		p.settled()
		resp = p.c.quietly(req).(*kmsg.InitProducerIDResponse)
	}
	p.c.note(true, p.c.norm.response(resp))
	return &txnProducer{p.c, p.name, resp.ProducerID, resp.ProducerEpoch}
}

func version2ProduceCases() []spec {
	return []spec{
		{"plain", 12, 0, func(c *conversation) {
			a := c.create("a", 2)
			req := produceTo(a, 0, newBatch("a", "b").bytes())
			addProduce(req, a, 1, newBatch("c").bytes())
			addProduce(req, a, 2, newBatch("c").bytes())
			c.ask(c.withIDs(req))
			c.ask(c.withIDs(produceTo(a, 0, secondWithoutKey(0).with(func(b *batch) { b.NumRecords = 2 }).bytes())))
		}},
		{"unknown topics", 12, 0, func(c *conversation) {
			req := produceTo(c.topic("unknown"), 0, newBatch("a").bytes())
			c.ask(req) // with the id zero
			c.ask(c.withIDs(req))
			req.Acks = 0
			c.unanswered(req)
		}},
		{"adds its partitions", 12, 0, func(c *conversation) {
			a, p := c.create("a", 2), c.transactional("tx")
			p.write(a, 0, 0, "a", "b")
			p.show()
			p.write(a, 0, 0, "a", "b") // a duplicate
			p.write(a, 0, 2, "c")
			p.write(a, 1, 0, "d")
			p.write(a, 2, 0, "e")
			p.show()
			p.finish(true)
			c.readCommitted(a)
		}},
		{"sequence numbers", 12, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p.write(a, 0, 5, "not the first")
			p.show()
			p.write(a, 0, 0, "a")
			p = p.finish(true)
			p.write(a, 0, 1, "as in version 1")
			p.write(a, 0, 0, "b")
		}},
		{"late", 12, 0, func(c *conversation) {
			a, p := c.create("a", 2), c.transactional("tx")
			p.write(a, 0, 0, "a")
			next := p.finish(false)
			p.write(a, 0, 1, "late")
			next.write(a, 0, 0, "b")
			p.write(a, 0, 1, "late")
			p.write(a, 1, 0, "late")
			next.finish(true)
			c.readCommitted(a)
		}},
		{"impostors", 12, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p = p.finish(false)
			for range 2 {
				for _, q := range p.impostors()[:2] {
					q.write(a, 0, 0, "x")
				}
				p.impostors()[3].write(a, 0, 0, "x")
				p.write(a, 0, 0, "a")
			}
			b := c.create("b", 1)
			for _, q := range p.impostors()[5:] {
				q.write(b, 0, 0, "x")
			}
		}},
	}
}

func version2EndCases() []spec {
	return []spec{
		{"every state", 5, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p.finish(true)
			p = p.finish(false)
			p.show()
			for _, commit := range []bool{true, false} {
				p.write(a, 0, 0, "a")
				next := p.finish(commit)
				p.show()
				p.finish(commit)
				p.finish(!commit)
				next.finish(true)
				p = next.finish(false)
			}
			c.readCommitted(a)
		}},
		{"impostors", 5, 0, func(c *conversation) {
			a := c.create("a", 1)
			c.transactional("tx")
			p := c.transactional("tx")
			for _, next := range []func(){func() { p.write(a, 0, 0, "a") }, func() { p = p.finish(true) }, func() {}} {
				for _, q := range p.impostors() {
					c.ask(q.ending(true))
					c.ask(q.ending(false))
				}
				next()
			}
		}},
		{"both versions in a transaction", 5, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p.add(a, 0)
			c.quietly(p.send(a, 0, 0, "a"))
			p = p.finish(true)
			p.write(a, 0, 0, "b")
			p.end(true)
			p.show()
			c.readCommitted(a)
		}},
		{"a lost response", 5, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p.write(a, 0, 0, "a")
			p.finish(true)
			p = p.initAgain(60000)
			p.write(a, 0, 0, "b")
			p.initAgain(60000) // the request was lost
			c.readCommitted(a)
		}},
		{"a new producer", 5, 0, func(c *conversation) {
			a, p := c.create("a", 1), c.transactional("tx")
			p.write(a, 0, 0, "a")
			c.transactional("tx").show()
			p.finish(false)
			p.write(a, 0, 1, "b")
			p.initAgain(60000)
		}},
	}
}

func version2MarkerCases() []spec {
	return []spec{{"version 2", 2, 0, func(c *conversation) {
		a, p := c.create("a", 1), c.transactional("tx")
		mark := func(epoch int16, version int8) {
			c.ask(&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
				ProducerID: p.id, ProducerEpoch: epoch, TransactionVersion: version, CoordinatorEpoch: 9,
				Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: a, Partitions: []int32{0}}},
			}}})
		}
		p.write(a, 0, 0, "a")
		mark(0, 2) // it needs the next epoch
		mark(0, 3)
		c.readCommitted(a)
		mark(0, 1)
		p.write(a, 0, 1, "b")
		mark(1, 2)
		mark(1, 2) // a retry
		mark(0, 2)
		c.readCommitted(a)
	}}}
}

func version2OffsetCases() []spec {
	return []spec{{"adds its partition", 5, 0, func(c *conversation) {
		g, a, p := c.group("g"), c.create("a", 1), c.transactional("tx")
		commit := func(p *txnProducer, offset int64) {
			req := kmsg.NewPtrTxnOffsetCommitRequest()
			req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = p.name, g, p.id, p.epoch
			req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: a, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}}
			c.ask(req)
		}
		commit(p, 1)
		p.show()
		next := p.finish(false)
		commit(p, 2) // late
		commit(next, 3)
		commit(p, 4)
		next.finish(true)
		c.committed(g, a, 0)
	}}}
}

func patternCases() []spec {
	return []spec{{"patterns", 2, 0, func(c *conversation) {
		req := kmsg.NewPtrListTransactionsRequest()
		req.ProducerIDFilters = []int64{c.transactional("tx").id, c.transactional("ty").id}
		for _, pattern := range []string{"", ".*", "tx", ".*tx", ".*t", "(?i).*T[XY]", ".*x|.*y", "[", "a)|(b"} {
			req.TransactionalIDPattern = &pattern
			c.ask(req)
		}
	}}}
}

func aclProduceByID(c *conversation) {
	var ids [][16]byte
	c.target.admin(c.t, func(a *conversation) { ids = [][16]byte{a.id("acl-read"), a.id("zzz-hidden"), invented} })
	for _, id := range ids {
		req := produceTo("", 0, []byte{})
		req.Topics[0].TopicID = id
		c.ask(req)
	}
	for _, name := range []string{"acl-missing", "zzz-txn"} {
		req := produceTo("", 0, newBatch("a").producer(firstInventedProducer, 0, 0).with(func(b *batch) { b.Attributes = 0x10 }).bytes())
		req.TransactionID, req.Topics[0].TopicID = &name, ids[1]
		c.ask(req)
	}
}
