package moves

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Read returns the state of the cluster.
func (c Cluster) Read(ctx context.Context) (*State, error) {
	s, err := c.metadata(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	replicas := map[int32]int{}  // the number of replicas on each broker
	names := map[string]string{} // interns the names of topics
	for _, p := range s.Partitions {
		names[p.Topic] = p.Topic
		for _, id := range p.Replicas {
			replicas[id]++
		}
	}
	replicaCount := func(b *Broker) int { return replicas[b.ID] }
	readSizes := func(b *Broker) (*Broker, error) { return b, c.readSizes(ctx, b, names) }
	// A response grows with the broker's replicas. In a large cluster, AskInTurns therefore asks only some brokers at a time.
	_, errs := admin.AskInTurns(ctx, "asking brokers for the sizes of logs", s.Brokers, replicaCount, readSizes)
	for i, b := range s.Brokers {
		b.Err = errs[i]
	}
	for i := range s.Partitions {
		s.Partitions[i].Bytes = s.sizeOf(&s.Partitions[i])
	}
	return s, nil
}

// sizeOf returns the size of the leader's log, or else that of the largest replica.
func (s *State) sizeOf(p *plan.Partition) int64 {
	var largest int64
	for _, id := range p.Replicas {
		b := s.Broker(id)
		if b == nil {
			continue
		}
		size, has := b.size(p.ID)
		if has && id == p.Leader {
			return size
		}
		largest = max(largest, size)
	}
	return largest
}

// metadata returns the state without sizes, as one broker knows it. If no topics are named, the state has all topics.
func (c Cluster) metadata(ctx context.Context, from kmsg.Requestor, topics ...string) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := admin.Metadata(ctx, from, topics...)
	if err != nil {
		return nil, err
	}
	s := &State{ClusterID: text.OrEmpty(resp.ClusterID), Controller: resp.ControllerID}
	for _, b := range resp.Brokers {
		broker := plan.Broker{ID: b.NodeID, Rack: text.OrEmpty(b.Rack), Free: unknownFreeBytes}
		s.Brokers = append(s.Brokers, &Broker{Broker: broker, Address: address(b.Host, b.Port)})
	}
	if len(s.Brokers) == 0 { // a broker that has just started knows nothing yet
		return nil, kerr.BrokerNotAvailable
	}
	count := 0
	for _, t := range resp.Topics {
		count += len(t.Partitions)
	}
	s.Partitions = make([]plan.Partition, 0, count)
	for _, t := range resp.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		failed := err != nil && err != kerr.UnknownTopicOrPartition // a topic that does not exist has no replicas to miss
		if failed && len(t.Partitions) == 0 {
			s.Incomplete = fmt.Errorf("the replicas of topic %s are unknown: %w", text.OrEmpty(t.Topic), err)
		}
		for _, p := range t.Partitions {
			id := plan.ID{Topic: text.OrEmpty(t.Topic), Partition: p.Partition}
			s.Partitions = append(s.Partitions, plan.Partition{ID: id, Replicas: p.Replicas, ISR: p.ISR, Leader: p.Leader})
		}
	}
	slices.SortFunc(s.Brokers, func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(s.Partitions, func(a, b plan.Partition) int { return a.Compare(b.ID) })
	return s, nil
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }

// readSizes sets the logs and the free space of a broker. It takes the topics' names from names, so that the logs of all
// brokers share one string for each topic.
func (c Cluster) readSizes(ctx context.Context, b *Broker, names map[string]string) error {
	dirs, err := c.logDirs(ctx, b.ID)
	if err != nil {
		return err
	}
	var logs []Log
	b.Free = 0
	for _, d := range dirs {
		if d.ErrorCode != 0 {
			continue // the directory is offline
		}
		if d.UsableBytes < 0 || b.Free < 0 {
			b.Free = unknownFreeBytes // one directory without a figure makes the sum unknown
		} else {
			b.Free += d.UsableBytes
			b.MostFreeInOneDir = max(b.MostFreeInOneDir, d.UsableBytes) // a replica must fit into one directory
		}
		for _, t := range d.Topics {
			name := cmp.Or(names[t.Topic], t.Topic)
			for _, p := range t.Partitions {
				if !p.IsFuture {
					logs = append(logs, Log{plan.ID{Topic: name, Partition: p.Partition}, p.Size})
				}
			}
		}
	}
	slices.SortFunc(logs, func(x, y Log) int { return x.Compare(y.ID) })
	b.Logs = slices.Clone(logs) // without spare capacity
	return nil
}

// logDirs returns the log directories of a broker, with their logs. It waits only half of Timeout, so a broker that does not
// respond does not use up all the time of a step.
func (c Cluster) logDirs(ctx context.Context, broker int32) ([]kmsg.DescribeLogDirsResponseDir, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout/2)
	defer cancel()
	resp, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, c.broker(broker))
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Dirs) == 0 { // this is how brokers before Kafka 3.2 refuse
		return nil, kerr.ClusterAuthorizationFailed
	}
	return resp.Dirs, nil
}
