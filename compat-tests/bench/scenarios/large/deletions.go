package large

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/format"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/light"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/network"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// The traffic between the controller and ZooKeeper for one deleted topic, in both directions.
const (
	deletionKB      = "kB with ZooKeeper"
	deletionAloneKB = "kB without those deletions"
)

func deletionCase(waiting int) string {
	return fmt.Sprintf("deleting a topic while %s deletions wait", format.Counted(waiting))
}

func measureDeletions(r *scaleRun) {
	for _, subject := range r.Builds() {
		r.alone(deletionCase(r.sizes.Deletions), subject, func() (results.Values, error) {
			return deleteBesideWaiting(r.Bench, subject, r.sizes.Deletions)
		})
	}
}

// deleteBesideWaiting deletes topics of a real broker. The other topics are on brokers that do not run, so their deletions wait.
func deleteBesideWaiting(b *runner.Bench, subject string, waiting int) (results.Values, error) {
	const partitionsOfTopic = 1
	plan := light.NewPlan(light.Size{Partitions: waiting, Brokers: runner.ClusterSize}, partitionsOfTopic)
	z, err := startZooKeeperWith(b, plan)
	if err != nil {
		return nil, err
	}
	for i := range plan.Brokers {
		if err := z.expire(plan.BrokerID(i)); err != nil { // the plan has reserved the broker's registration
			return nil, err
		}
	}
	link, err := network.StartCountingLink(z.Addr)
	if err != nil {
		return nil, err
	}
	defer link.Close()
	o := b.Options()
	o.ZooKeeper = link.Addr().String()
	broker := b.Launch(subject, o)

	values := results.Values{}
	if values[deletionAloneKB], err = trafficOfDeletion(b, z, link, broker.Addr); err != nil {
		return nil, err
	}
	w := &light.ZnodeWriter{Conn: z.Conn}
	for _, topic := range plan.Topics {
		w.Create(zkmeta.DeleteTopicPath(topic), nil)
	}
	if err := w.Flush(); err != nil {
		return nil, err
	}
	values[deletionKB], err = trafficOfDeletion(b, z, link, broker.Addr)
	return values, err
}

// trafficOfDeletion creates topics, and deletes them one after the other. It returns the median of the kB that pass the link for one
// deletion.
func trafficOfDeletion(b *runner.Bench, z *largeZooKeeper, link *network.CountingLink, addr string) (float64, error) {
	const deletions = 21
	topics := setup.Numbered(b.Topic(), deletions)
	if err := setup.CreateTopics(addr, 1, topics...); err != nil {
		return 0, err
	}
	if err := untilQuiet(link, b); err != nil { // the broker still reads the other topics after its start
		return 0, err
	}
	var costs []float64
	before := link.InBothDirections()
	for _, topic := range topics {
		if err := setup.DeleteTopics(addr, topic); err != nil {
			return 0, err
		}
		if err := z.untilDeleted(b, topic); err != nil {
			return 0, err
		}
		after := link.InBothDirections()
		costs = append(costs, float64(after-before)/1e3)
		before = after
	}
	return results.Median(costs), nil
}

// untilQuiet waits until nothing has passed the link for a moment.
func untilQuiet(l *network.CountingLink, b *runner.Bench) error {
	last := int64(-1)
	isQuiet := poll.Within(b.Scale.Large.Limit).Every(250 * time.Millisecond).Reaches(func() bool {
		previous := last
		last = l.InBothDirections()
		return last == previous
	})
	if !isQuiet {
		return errors.New("the traffic with ZooKeeper does not end")
	}
	return nil
}

// untilDeleted waits until the controller has removed the request to delete a topic.
func (z *largeZooKeeper) untilDeleted(b *runner.Bench, topic string) (err error) {
	isDeleted := poll.Within(b.Scale.Large.Limit).Reaches(func() bool {
		var requested bool
		requested, _, err = z.Conn.Exists(zkmeta.DeleteTopicPath(topic))
		return err == nil && !requested
	})
	if !isDeleted {
		return errors.Join(fmt.Errorf("the deletion of %s has not ended", topic), err)
	}
	return nil
}
