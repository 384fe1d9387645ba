package blackout

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// rereader reads all topics from their beginnings in each step.
type rereader struct{ *consumer }

func (r rereader) forget() {}

func (r rereader) step() error {
	clear(r.positions)
	return r.try("Fetch", r.pollToEnd)
}

// deleter writes a new key to the compacted topic in each step, and deletes an earlier one for good.
type deleter struct {
	*client
	written, deleted int // the numbers of keys
	values           int
}

// keptKeys is how many keys the deleter keeps. So a tombstone is often in a later segment than its record.
const keptKeys = 2

func (d *deleter) forget() {}

func (d *deleter) step() error {
	err := d.try("Produce a key", func() error {
		d.values++
		return d.write(d.written, fmt.Sprint(d.name, "-", d.values))
	})
	if err != nil {
		return err
	}
	d.written++
	for d.deleted < d.written-keptKeys {
		if err := d.try("Produce a tombstone", func() error { return d.write(d.deleted, "") }); err != nil {
			return err
		}
		d.deleted++
	}
	return nil
}

func (d *deleter) write(key int, value string) error {
	records := []content{newContent(fmt.Sprint("gone-", key), value)}
	return d.produce(batch{topic: compactedTopic, records: records, acks: -1, version: simulator.ProduceVersion})
}

// committer commits an offset for a new group in each step. So no later commit hides the loss of an earlier one.
type committer struct {
	*client
	groups int64
}

func (c *committer) forget() {}

func (c *committer) step() error {
	c.groups++
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = c.groups
	req := &kmsg.OffsetCommitRequest{Group: fmt.Sprint(c.name, "-", c.groups), Generation: -1}
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: plainTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	err := c.try("OffsetCommit", func() error {
		resp, err := askCoordinator[*kmsg.OffsetCommitResponse](c.client, simulator.GroupKey, req.Group, req, 7)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	if err == nil {
		c.site.history.addOffset(req.Group, p.Offset)
	}
	return err
}
