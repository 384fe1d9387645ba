// Package moves carries out plans that move replicas, with the requests of Kafka's protocol. It keeps no state of its
// own: the controller has the moves, and the configurations say which throttles to remove. So any machine can finish
// what another has begun.
//
// The package is not a public API: it may change in any release.
package moves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Cluster sends the requests that moves need.
type Cluster struct {
	Client *kgo.Client
	// Timeout is how long a step waits for brokers. A whole move may take much longer.
	Timeout time.Duration
}

// State is the metadata of a cluster, with the sizes of its replicas.
type State struct {
	ClusterID  string
	Controller int32
	Brokers    []*Broker // those that run, by id
	Partitions []plan.Partition
	// Incomplete says why Partitions lacks those of a topic. It is nil if all are there.
	Incomplete error
}

// Broker is a broker that runs.
type Broker struct {
	plan.Broker
	Address string
	// Replicas has the size of each log. If the broker has not reported them, Err says why.
	Replicas map[plan.ID]int64
	Err      error
}

// Broker returns a broker, or nil if it does not run.
func (s *State) Broker(id int32) *Broker {
	if i := slices.IndexFunc(s.Brokers, func(b *Broker) bool { return b.ID == id }); i >= 0 {
		return s.Brokers[i]
	}
	return nil
}

// Topics returns the names of all topics.
func (s *State) Topics() []string {
	var names []string
	for _, p := range s.Partitions {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

// partition returns a partition, or nil if it does not exist.
func (s *State) partition(id plan.ID) *plan.Partition {
	if i, ok := slices.BinarySearchFunc(s.Partitions, id, func(p plan.Partition, id plan.ID) int { return p.Compare(id) }); ok {
		return &s.Partitions[i]
	}
	return nil
}

// ForPlan returns what a plan starts from. That needs the sizes from all brokers.
func (s *State) ForPlan() (plan.Cluster, error) {
	c := plan.Cluster{Partitions: s.Partitions}
	for _, b := range s.Brokers {
		if b.Err != nil {
			return c, fmt.Errorf("broker %d has not reported the sizes of its partitions: %w", b.ID, b.Err)
		}
		c.Brokers = append(c.Brokers, b.Broker)
	}
	return c, nil
}

// Read returns the state of the cluster.
func (c Cluster) Read(ctx context.Context) (*State, error) {
	s, err := c.metadata(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	var asking sync.WaitGroup
	for _, b := range s.Brokers {
		asking.Go(func() { b.Err = c.readSizes(ctx, b) })
	}
	asking.Wait()
	for i := range s.Partitions {
		p := &s.Partitions[i]
		for _, id := range p.Replicas {
			if b := s.Broker(id); b != nil {
				if size, has := b.Replicas[p.ID]; has && id == p.Leader {
					p.Bytes = size
					break
				}
				p.Bytes = max(p.Bytes, b.Replicas[p.ID])
			}
		}
	}
	return s, nil
}

// metadata returns the state without sizes, as one broker knows it.
func (c Cluster) metadata(ctx context.Context, from kmsg.Requestor) (*State, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := admin.Metadata(ctx, from)
	if err != nil {
		return nil, err
	}
	s := &State{ClusterID: text.OrEmpty(resp.ClusterID), Controller: resp.ControllerID}
	for _, b := range resp.Brokers {
		s.Brokers = append(s.Brokers, &Broker{Broker: plan.Broker{ID: b.NodeID, Rack: text.OrEmpty(b.Rack), Free: -1}, Address: address(b.Host, b.Port)})
	}
	if len(s.Brokers) == 0 { // a broker that has just started knows nothing yet
		return nil, kerr.BrokerNotAvailable
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && err != kerr.UnknownTopicOrPartition && len(t.Partitions) == 0 {
			s.Incomplete = fmt.Errorf("the replicas of topic %s are unknown: %w", text.OrEmpty(t.Topic), err)
		}
		for _, p := range t.Partitions {
			s.Partitions = append(s.Partitions, plan.Partition{ID: plan.ID{Topic: text.OrEmpty(t.Topic), Partition: p.Partition}, Replicas: p.Replicas, ISR: p.ISR, Leader: p.Leader})
		}
	}
	slices.SortFunc(s.Brokers, func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(s.Partitions, func(a, b plan.Partition) int { return a.Compare(b.ID) })
	return s, nil
}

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

func (c Cluster) readSizes(ctx context.Context, b *Broker) error {
	dirs, err := c.logDirs(ctx, b.ID)
	if err != nil {
		return err
	}
	b.Replicas, b.Free = map[plan.ID]int64{}, 0
	for _, d := range dirs {
		if d.ErrorCode != 0 {
			continue
		}
		if d.UsableBytes < 0 || b.Free < 0 {
			b.Free = -1
		} else {
			b.Free, b.Largest = b.Free+d.UsableBytes, max(b.Largest, d.UsableBytes)
		}
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					b.Replicas[plan.ID{Topic: t.Topic, Partition: p.Partition}] = p.Size
				}
			}
		}
	}
	return nil
}

// broker returns a requestor for one broker.
func (c Cluster) broker(id int32) kmsg.Requestor { return c.Client.Broker(int(id)) }

// controller sends each request to the broker that is the controller now. The client would keep a controller that has
// died if a proxy still accepts its connections. Each request ends with the timeout.
type controller struct{ Cluster }

func (c controller) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	resp, err := admin.Brokers(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	if resp.ControllerID < 0 {
		return nil, kerr.NotController
	}
	return c.broker(resp.ControllerID).Request(ctx, req)
}

// Running returns the moves that the controller has, in order. Their Bytes are 0.
func (c Cluster) Running(ctx context.Context) ([]plan.Move, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = c.timeoutMillis()
	resp, err := req.RequestWith(ctx, controller{c})
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the moves, which needs a controller of Kafka 2.4 or later, and DESCRIBE on the cluster: %w", err)
	}
	var all []plan.Move
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all = append(all, plan.Move{ID: plan.ID{Topic: t.Topic, Partition: p.Partition}, From: lists.Without(p.Replicas, p.AddingReplicas), To: lists.Without(p.Replicas, p.RemovingReplicas)})
		}
	}
	slices.SortFunc(all, func(a, b plan.Move) int { return a.Compare(b.ID) })
	return all, nil
}

func (c Cluster) timeoutMillis() int32 { return int32(min(c.Timeout, time.Hour).Milliseconds()) }

// permanentError is an error after which retry gives up at once.
type permanentError struct{ error }

// retry repeats a step until it succeeds, is refused for good, or the timeout has passed.
func (c Cluster) retry(ctx context.Context, step func() error) error {
	deadline := time.Now().Add(c.Timeout)
	waits := backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}
	for wait := waits.First; ; wait = waits.Next(wait) {
		err := step()
		if _, permanent := errors.AsType[permanentError](err); err == nil || permanent || refused(err) || time.Now().After(deadline) {
			return err
		}
		if err := async.Sleep(ctx, wait); err != nil {
			return err
		}
	}
}

// refused reports whether a broker has refused a request, and would do so again.
func refused(err error) bool {
	var known *kerr.Error
	return errors.As(err, &known) && !known.Retriable && known != kerr.BrokerNotAvailable && known != kerr.UnknownServerError
}

// errorOf returns the error of a response with the broker's message.
func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || text.OrEmpty(message) == "" {
		return err
	}
	return fmt.Errorf("%s (%w)", strings.TrimSuffix(*message, "."), err)
}

func address(host string, port int32) string { return net.JoinHostPort(host, strconv.Itoa(int(port))) }
