package broker_test

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// planOperator has a session of its own in ZooKeeper. It gives commands, and records the leaders of partitions. Only a
// stop of all of ZooKeeper affects it.
type planOperator struct {
	s       *simulator.Cluster
	zk      *session.Client
	ctx     context.Context
	cancel  context.CancelFunc
	working sync.WaitGroup

	mu    sync.Mutex
	terms map[protocol.TopicPartition][]leaderTerm
}

// leaderTerm says whom ZooKeeper has named as the leader, and since when.
type leaderTerm struct {
	leader int32
	since  time.Time
}

func newPlanOperator(s *simulator.Cluster) *planOperator {
	zk, err := session.New(session.Config{Servers: []string{simulator.ZooKeeperAddress}, SessionTimeout: 40 * time.Second, Dial: s.Clients.Dial})
	if err != nil {
		s.T.Fatal(err)
	}
	if err := zk.Start(s.T.Context()); err != nil {
		s.T.Fatal(err)
	}
	ctx, cancel := context.WithCancel(s.T.Context())
	return &planOperator{s: s, zk: zk, ctx: ctx, cancel: cancel, terms: map[protocol.TopicPartition][]leaderTerm{}}
}

func (o *planOperator) close() {
	o.cancel()
	o.working.Wait()
	if err := o.zk.Stop(context.Background()); err != nil {
		o.s.Violation("end the operator's session: %v", err)
	}
}

// follow records the leaders of a partition until the operator is closed.
func (o *planOperator) follow(tp protocol.TopicPartition) {
	changed := make(chan struct{}, 1)
	watch := session.NewWatch(func(session.WatchEvent) {
		select {
		case changed <- struct{}{}:
		default:
		}
	})
	for o.ctx.Err() == nil {
		if err := o.readLeader(tp, watch); err != nil && o.ctx.Err() == nil {
			o.s.Violation("read the state of %v: %v", tp, err)
		}
		select {
		case <-changed:
		case <-o.ctx.Done():
		}
	}
}

func (o *planOperator) readLeader(tp protocol.TopicPartition, watch *session.Watch) error {
	result, err := o.zk.Do1(o.ctx, 0, session.Get(zkmeta.PartitionStatePath(tp), watch))
	if err != nil {
		return err
	}
	state, err := zkmeta.DecodePartitionState(tp, result.Data)
	if err != nil {
		return err
	}
	o.s.Note("ZooKeeper: %v has the leader %d and the ISR %v", tp, state.Leader, state.ISR)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.terms[tp] = append(o.terms[tp], leaderTerm{state.Leader, time.UnixMilli(result.Stat.Mtime)})
	return nil
}

// leader returns the present leader of a partition.
func (o *planOperator) leader(tp protocol.TopicPartition) int32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	terms := o.terms[tp]
	if len(terms) == 0 {
		return zkmeta.NoLeader
	}
	return terms[len(terms)-1].leader
}

// command does the part of a fault that is a write to ZooKeeper.
func (o *planOperator) command(kind faultKind, partitions []planPartition) error {
	switch kind {
	case faultReassignment:
		return o.reassign(partitions)
	case faultElection:
		if err := o.reassign(partitions); err != nil { // it changes only the order
			return err
		}
		time.Sleep(time.Second)
		return o.elect(partitions)
	case faultNewController:
		_, err := o.zk.Do1(o.ctx, 0, session.Delete(zkmeta.ControllerPath, session.AnyVersion))
		if !errors.Is(err, session.ErrNoNode) {
			return err
		}
	}
	return nil
}

func (o *planOperator) reassign(partitions []planPartition) error {
	targets := map[protocol.TopicPartition][]int32{}
	for _, p := range partitions {
		targets[p.TopicPartition] = p.target
	}
	data, err := zkmeta.EncodeReassignment(targets)
	if err != nil {
		return err
	}
	return o.create(zkmeta.ReassignPartitionsPath, data)
}

func (o *planOperator) elect(partitions []planPartition) error {
	var all []protocol.TopicPartition
	for _, p := range partitions {
		all = append(all, p.TopicPartition)
	}
	data, err := zkmeta.EncodePreferredElection(all)
	if err != nil {
		return err
	}
	return o.create(zkmeta.PreferredElectionPath, data)
}

func (o *planOperator) create(path string, data []byte) error {
	result, err := o.zk.Do1(o.ctx, 0, session.Create(path, data, session.Persistent))
	if result.Resent && errors.Is(err, session.ErrNodeExists) {
		return nil
	}
	return err
}
