package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// The traffic between the controller and ZooKeeper for one deleted topic, in both directions.
const (
	deletionKB      = "kB with ZooKeeper"
	deletionAloneKB = "kB without those deletions"
)

func deletionCase(waiting int) string {
	return fmt.Sprintf("deleting a topic while %s deletions wait", counted(waiting))
}

func measureDeletions(r *scaleRun) {
	for _, subject := range r.builds() {
		r.alone(deletionCase(r.sizes.deletions), subject, func() (Values, error) {
			return deleteBesideWaiting(r.bench, subject, r.sizes.deletions)
		})
	}
}

// deleteBesideWaiting deletes topics of a real broker. The other topics are on brokers that do not run, so their deletions wait.
func deleteBesideWaiting(b *bench, subject string, waiting int) (Values, error) {
	const partitionsOfTopic = 1
	plan := newLightPlan(lightSize{waiting, clusterSize}, partitionsOfTopic)
	z, err := startZooKeeperWith(b, plan)
	if err != nil {
		return nil, err
	}
	for i := range plan.brokers {
		if err := z.expire(plan.brokerID(i)); err != nil { // the plan has reserved the broker's registration
			return nil, err
		}
	}
	link, err := startCountingLink(z.addr)
	if err != nil {
		return nil, err
	}
	defer link.Close()
	o := b.options()
	o.ZooKeeper = link.Addr().String()
	broker := b.launch(subject, o)

	values := Values{}
	if values[deletionAloneKB], err = trafficOfDeletion(b, z, link, broker.Addr); err != nil {
		return nil, err
	}
	w := &znodeWriter{conn: z.conn}
	for _, topic := range plan.topics {
		w.create(zkmeta.DeleteTopicPath(topic), nil)
	}
	if err := w.flush(); err != nil {
		return nil, err
	}
	values[deletionKB], err = trafficOfDeletion(b, z, link, broker.Addr)
	return values, err
}

// trafficOfDeletion creates topics, and deletes them one after the other. It returns the median of the kB that pass the link for one
// deletion.
func trafficOfDeletion(b *bench, z *largeZooKeeper, link *countingLink, addr string) (float64, error) {
	const deletions = 21
	topics := groupNames(b.topic(), deletions)
	if err := createTopics(addr, 1, topics...); err != nil {
		return 0, err
	}
	if err := link.untilQuiet(b); err != nil { // the broker still reads the other topics after its start
		return 0, err
	}
	var costs []float64
	before := link.inBothDirections()
	for _, topic := range topics {
		if err := deleteTopics(addr, topic); err != nil {
			return 0, err
		}
		if err := z.untilDeleted(b, topic); err != nil {
			return 0, err
		}
		after := link.inBothDirections()
		costs = append(costs, float64(after-before)/1e3)
		before = after
	}
	return median(costs), nil
}

// untilQuiet waits until nothing has passed the link for a moment.
func (l *countingLink) untilQuiet(b *bench) error {
	last := int64(-1)
	isQuiet := poll.Within(b.scale.large.limit).Every(250 * time.Millisecond).Reaches(func() bool {
		previous := last
		last = l.inBothDirections()
		return last == previous
	})
	if !isQuiet {
		return errors.New("the traffic with ZooKeeper does not end")
	}
	return nil
}

// untilDeleted waits until the controller has removed the request to delete a topic.
func (z *largeZooKeeper) untilDeleted(b *bench, topic string) (err error) {
	isDeleted := poll.Within(b.scale.large.limit).Reaches(func() bool {
		var requested bool
		requested, _, err = z.conn.Exists(zkmeta.DeleteTopicPath(topic))
		return err == nil && !requested
	})
	if !isDeleted {
		return errors.Join(fmt.Errorf("the deletion of %s has not ended", topic), err)
	}
	return nil
}
