package blackout

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// consumer reads the site's readTopics with read_committed. Like the default of most clients, it goes to the end of a log
// if its position is out of range. It does not check leader epochs, because many clients do not.
type consumer struct {
	*client
	positions map[string]int64
	got       func(entry)
	// unstable has the topics whose last stable offset was below the high watermark, in the last poll.
	unstable map[string]bool
}

func newConsumer(c *client, got func(entry)) *consumer {
	return &consumer{client: c, positions: map[string]int64{}, got: got, unstable: map[string]bool{}}
}

// poll makes one attempt to fetch from all leaders. A topic that fails does not hold up the others.
func (c *consumer) poll() error {
	var errs []error
	byLeader := map[int32][]string{}
	for _, topic := range c.site.readTopics {
		leader, err := c.leader(topic)
		if c.topics == nil {
			return err
		}
		errs = append(errs, err)
		if err == nil {
			byLeader[leader] = append(byLeader[leader], topic)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		errs = append(errs, c.fetch(leader, byLeader[leader]))
	}
	return errors.Join(errs...)
}

// pollToEnd polls until it gets nothing new.
func (c *consumer) pollToEnd() error {
	for {
		before := maps.Clone(c.positions)
		if err := c.poll(); err != nil {
			return err
		}
		if maps.Equal(before, c.positions) {
			return nil
		}
	}
}

func (c *consumer) fetch(leader int32, topics []string) error {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = -1
	req.IsolationLevel = 1
	for _, topic := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = c.positions[topic]
		p.PartitionMaxBytes = 1 << 20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	resp, err := ask[*kmsg.FetchResponse](c.client, leader, req, simulator.FetchVersion)
	if err != nil {
		return err
	}
	errs := []error{kerr.ErrorForCode(resp.ErrorCode)}
	for _, t := range resp.Topics {
		p := t.Partitions[0]
		err := kerr.ErrorForCode(p.ErrorCode)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			err = c.seekToEnd(leader, t.Topic)
		} else if err == nil {
			c.take(t.Topic, p)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%v on broker %d: %w", at(t.Topic, c.positions[t.Topic]), leader, err))
		}
	}
	return errors.Join(errs...)
}

// take passes on the records of a response, without those of aborted transactions.
func (c *consumer) take(topic string, p kmsg.FetchResponseTopicPartition) {
	c.unstable[topic] = p.LastStableOffset < p.HighWatermark
	aborts := p.AbortedTransactions
	slices.SortFunc(aborts, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return int(a.FirstOffset - b.FirstOffset)
	})
	isAborted := map[int64]bool{} // by producer id
	for _, b := range c.receive(topic, p.RecordBatches) {
		for len(aborts) > 0 && aborts[0].FirstOffset <= b.LastOffset() {
			isAborted[aborts[0].ProducerID] = true
			aborts = aborts[1:]
		}
		if isAbortMarker(b) {
			delete(isAborted, b.ProducerID())
		}
		isHidden := b.IsControl() || b.IsTransactional() && isAborted[b.ProducerID()]
		for _, e := range c.site.entriesOf(partitionOf(topic), b) {
			if !isHidden && e.offset >= c.positions[topic] {
				c.got(e)
			}
		}
		c.positions[topic] = max(c.positions[topic], b.NextOffset())
	}
}

// receive returns the batches of a response. Wrong bytes are a violation, and no reason to try again: many clients check no checksums.
func (c *client) receive(topic string, response []byte) (batches []record.Batch) {
	for {
		b, rest, err := record.Next(response)
		if errors.Is(err, record.ErrTruncated) { // the last batch may be cut off
			return batches
		}
		if err == nil {
			err = b.CheckCRC()
		}
		if err != nil {
			c.site.history.addMalformed(fmt.Sprintf("%s has got a batch of %s with: %v", c.name, topic, err))
			return batches
		}
		if b.Count() > 0 { // a gap begins at the offset of a lost batch
			c.site.history.addEpoch(at(topic, b.BaseOffset()), b.LeaderEpoch())
		}
		batches = append(batches, b)
		response = rest
	}
}

func isAbortMarker(b record.Batch) bool {
	if !b.IsControl() {
		return false
	}
	m, isMarker, err := record.ParseMarker(b)
	return err == nil && isMarker && m.Type == record.ControlAbort
}

func (c *consumer) seekToEnd(leader int32, topic string) error {
	const latest = -1
	end, err := c.listOffset(leader, topic, latest)
	if err == nil {
		c.site.Note("%s: offset %d of %s is out of range, it goes to %d", c.name, c.positions[topic], topic, end)
		c.positions[topic] = end
	}
	return err
}

func (c *client) listOffset(leader int32, topic string, timestamp int64) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: 1}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := ask[*kmsg.ListOffsetsResponse](c, leader, req, 5)
	if err != nil {
		return 0, err
	}
	found := resp.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

// databaseReader keeps its offsets elsewhere, so it forgets nothing.
type databaseReader struct{ *consumer }

func (r databaseReader) step() error { return r.try("Fetch", r.poll) }
func (r databaseReader) forget()     {}

// groupReader is the only member of a classic group, which has the client's name. It commits after each poll. The member is static,
// so that it need not wait for the session of its predecessor.
type groupReader struct {
	*consumer
	member     string // "" while it is no member
	generation int32
}

func (r *groupReader) forget() { r.member = "" }

func (r *groupReader) step() error {
	if r.member == "" {
		if err := r.try("join", r.join); err != nil {
			return err
		}
	}
	if err := r.try("Fetch", r.poll); err != nil {
		return err
	}
	err := r.try("OffsetCommit", r.commit)
	if isRefusal(err) {
		r.forget()
	}
	return err
}

// join joins the group, and goes to its committed offsets.
func (r *groupReader) join() error {
	join := &kmsg.JoinGroupRequest{
		Group: r.name, InstanceID: &r.name, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 2000,
		ProtocolType: "simulated", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "all"}},
	}
	joined, err := askCoordinator[*kmsg.JoinGroupResponse](r.client, simulator.GroupKey, r.name, join, 5)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(joined.ErrorCode); err != nil {
		return err
	}
	sync := &kmsg.SyncGroupRequest{Group: r.name, Generation: joined.Generation, MemberID: joined.MemberID, InstanceID: &r.name}
	synced, err := askCoordinator[*kmsg.SyncGroupResponse](r.client, simulator.GroupKey, r.name, sync, 3)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(synced.ErrorCode); err != nil {
		return err
	}
	offsets, err := r.committedOffsets(r.name, r.site.readTopics...)
	if err != nil {
		return err
	}
	r.positions = offsets
	r.member = joined.MemberID
	r.generation = joined.Generation
	return nil
}

func (r *groupReader) commit() error {
	req := &kmsg.OffsetCommitRequest{Group: r.name, Generation: r.generation, MemberID: r.member, InstanceID: &r.name}
	for _, topic := range r.site.readTopics {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Offset = r.positions[topic]
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}})
	}
	resp, err := askCoordinator[*kmsg.OffsetCommitResponse](r.client, simulator.GroupKey, r.name, req, 7)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// committedOffsets makes one attempt to get the stable offsets of a group. The result lacks the topics that have none.
func (c *client) committedOffsets(group string, topics ...string) (map[string]int64, error) {
	req := &kmsg.OffsetFetchRequest{Group: group, RequireStable: true}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: []int32{0}})
	}
	resp, err := askCoordinator[*kmsg.OffsetFetchResponse](c, simulator.GroupKey, group, req, 7)
	if err != nil {
		return nil, err
	}
	offsets := map[string]int64{}
	errs := []error{kerr.ErrorForCode(resp.ErrorCode)}
	for _, t := range resp.Topics {
		errs = append(errs, kerr.ErrorForCode(t.Partitions[0].ErrorCode))
		if offset := t.Partitions[0].Offset; offset >= 0 {
			offsets[t.Topic] = offset
		}
	}
	return offsets, errors.Join(errs...)
}
