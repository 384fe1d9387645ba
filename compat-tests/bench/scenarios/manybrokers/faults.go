package manybrokers

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	requestsOfMean    = "requests to ZooKeeper, total/brokers"
	requestsOfMedian  = "requests to ZooKeeper, median broker"
	requestsOfBusiest = "requests to ZooKeeper, busiest broker"
)

// victim is a broker that is about to fail.
type victim struct {
	*harness.Broker
	id         int32
	partitions []int32 // that it leads
}

// chooseVictim returns the controller, or another broker that has not failed so far.
func (c *rackedCluster) chooseVictim(controller bool) (victim, error) {
	m, err := c.metadata(c.brokers[0])
	if err != nil {
		return victim{}, err
	}
	id := m.ControllerID
	if !controller {
		id = int32(len(c.brokers))
		for id == m.ControllerID || slices.Contains(c.victims, id) {
			id--
		}
	}
	if id < 1 {
		return victim{}, errors.New("no broker is fit to be the victim")
	}
	c.victims = append(c.victims, id)
	v := victim{Broker: c.brokers[id-1], id: id}
	for _, p := range m.Topics[0].Partitions {
		if p.Leader == id {
			v.partitions = append(v.partitions, p.Partition)
		}
	}
	if len(v.partitions) == 0 {
		return victim{}, fmt.Errorf("broker %d leads no partition", id)
	}
	return v, nil
}

// untilReplaced waits until each partition of the victim has a new leader that reports this itself.
// It waits in ZooKeeper first, because Metadata requests can change how soon the brokers act.
func (c *rackedCluster) untilReplaced(v victim) error {
	return parallel.Run(len(v.partitions), func(i int) error {
		leader, err := c.zookeeper.NewLeader(c.topic, v.partitions[i], v.id)
		if err != nil {
			return err
		}
		return c.until(c.brokers[leader-1], 10*time.Millisecond, func(m *kmsg.MetadataResponse) bool {
			return allPartitions(m, func(p kmsg.MetadataResponseTopicPartition) bool {
				return p.Partition != v.partitions[i] || p.Leader > 0 && p.Leader != v.id
			})
		})
	})
}

// freeze stops a broker that is not the controller, until others lead its partitions.
func (c *rackedCluster) freeze() (results.Values, error) {
	v, err := c.chooseVictim(false)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	v.Pause()
	defer v.Resume()
	if err := c.untilReplaced(v); err != nil {
		return nil, err
	}
	return results.Values{results.LeadersMoved: time.Since(begin).Seconds()}, nil
}

// crashPeriod is how long the requests for a crash are counted. The victim's session ends in that time.
func (c *rackedCluster) crashPeriod() time.Duration { return c.b.Scale.RackedSession + c.b.Scale.Idle }

// crash kills a broker. idle has the requests of a period in which nothing happened.
func (c *rackedCluster) crash(controller bool, idle zkwatch.RequestCount) (results.Values, error) {
	v, err := c.chooseVictim(controller)
	if err != nil {
		return nil, err
	}
	registered, err := c.zookeeper.Registrations(len(c.brokers))
	if err != nil {
		return nil, err
	}
	values := results.Values{}
	count, err := c.zookeeper.CountRequests(func() error {
		begin := time.Now()
		v.Kill()
		if err := c.untilReplaced(v); err != nil {
			return err
		}
		values[results.LeadersMoved] = time.Since(begin).Seconds()
		time.Sleep(c.crashPeriod() - time.Since(begin))
		return nil
	})
	if err != nil {
		return nil, err
	}
	survivors := slices.Delete(registered, int(v.id-1), int(v.id))
	pings := idle.All / float64(len(c.brokers)) * count.Length.Seconds() / idle.Length.Seconds() // of one broker
	var each []float64
	for _, r := range survivors {
		each = append(each, count.Sessions[r.Session]-pings)
	}
	values[requestsOfMean] = (count.All - pings*float64(len(survivors))) / float64(len(c.brokers))
	values[requestsOfMedian] = results.Median(each)
	values[requestsOfBusiest] = slices.Max(each)
	return values, nil
}
