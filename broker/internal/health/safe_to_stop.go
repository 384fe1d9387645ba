package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

const (
	// safetyTimeout bounds the whole check. probeTimeout bounds the wait for the responses of the other brokers.
	safetyTimeout = 10 * time.Second
	probeTimeout  = 2 * time.Second
	// maxAtRisk is how many partitions a report lists.
	maxAtRisk = 1000
)

// Safety checks whether this broker can stop without harm. Three things must be true:
//   - All partitions keep their minimum of in-sync replicas without this broker.
//   - No partition waits for this broker (waiting.go).
//   - No other broker depends on a ZooKeeper that this broker runs.
type Safety struct {
	BrokerID int32
	Replicas *replica.Replicas
	View     *cluster.View
	Topics   *zkmeta.Topics
	Peers    *peer.Pool
	Brokers  *zkmeta.Brokers
	Embedded bool // this broker runs the ZooKeeper
}

// SafeToStop implements [web.Health]. Concurrent callers share one check.
func (m *Monitor) SafeToStop(ctx context.Context) web.Response {
	shared := m.safetyChecks.DoChan("", func() (any, error) {
		if state := m.State(); state != Running {
			return web.SafetyReport{Reason: "the broker is " + stateNames[state]}, nil
		}
		// The check must go on if its first caller gives up, because others may wait for it.
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), safetyTimeout)
		defer cancel()
		return m.Safety.check(bounded), nil
	})
	select {
	case result := <-shared:
		report := result.Val.(web.SafetyReport)
		return web.Response{Yes: report.Safe, Text: safetyText(report), JSON: report}
	case <-ctx.Done():
		return web.Response{Text: ctx.Err().Error()}
	}
}

// check returns the report. It reads the in-sync replicas from ZooKeeper, because the controller's last update may be old.
// It also asks the other brokers whether they are alive, because ZooKeeper notices a killed broker only after its session
// has expired.
func (s *Safety) check(ctx context.Context) web.SafetyReport {
	var here []protocol.TopicPartition
	minimum := map[protocol.TopicPartition]int{}
	for partition := range s.Replicas.All() {
		if n := partition.MinInSync(); n > 0 { // 0 if this broker neither leads nor follows the partition
			here = append(here, partition.TopicPartition())
			minimum[partition.TopicPartition()] = n
		}
	}
	states, err := s.Topics.PartitionStates(ctx, here)
	if err != nil {
		return web.SafetyReport{Reason: fmt.Sprintf("the in-sync replicas cannot be read from ZooKeeper: %v", err)}
	}
	for _, e := range states {
		if e.Err != nil && !errors.Is(e.Err, kerr.UnknownTopicOrPartition) { // a deleted partition needs no broker
			return web.SafetyReport{Reason: fmt.Sprintf("the in-sync replicas of %v cannot be read from ZooKeeper: %v",
				e.TopicPartition, e.Err)}
		}
	}
	// The stop shrinks only the ISRs that contain this broker.
	shrinking := slices.DeleteFunc(slices.Clone(states), func(e zkmeta.PartitionEntry) bool {
		return !slices.Contains(e.State.ISR, s.BrokerID)
	})
	var report web.SafetyReport
	var probing sync.WaitGroup
	probing.Go(func() { report.SilentBrokers = s.unresponsive(ctx, shrinking) })
	waiting, err := s.findWaiting(ctx, states)
	probing.Wait()
	if err != nil {
		return web.SafetyReport{Reason: fmt.Sprintf("the other brokers cannot be read from ZooKeeper: %v", err)}
	}
	// judgeISRs gives the first verdict. Each of the two later steps can still make the report unsafe.
	s.judgeISRs(&report, shrinking, minimum)
	addWaiting(&report, waiting)
	s.addDependents(ctx, &report)
	return report
}

// judgeISRs lists the partitions that would fall below their minimum of in-sync replicas, and sets report.Safe and report.Reason.
func (s *Safety) judgeISRs(report *web.SafetyReport, shrinking []zkmeta.PartitionEntry, minimum map[protocol.TopicPartition]int) {
	for _, e := range shrinking {
		// Neither this broker nor those that do not respond count as in sync.
		remaining := slices.DeleteFunc(slices.Clone(e.State.ISR), func(id int32) bool {
			return id == s.BrokerID || slices.Contains(report.SilentBrokers, id)
		})
		if n := minimum[e.TopicPartition]; len(remaining) < n {
			report.Partitions = append(report.Partitions, web.AtRisk{Topic: e.Topic, Partition: e.Partition, Left: remaining, Minimum: n})
		}
	}
	slices.SortFunc(report.Partitions, func(x, y web.AtRisk) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	report.PartitionCount = len(report.Partitions)
	report.Partitions = report.Partitions[:min(len(report.Partitions), maxAtRisk)]
	report.Safe = report.PartitionCount == 0
	switch report.PartitionCount {
	case 0:
		report.Reason = "no partition would fall below its minimum of in-sync replicas"
	case 1:
		report.Reason = "one partition would fall below its minimum of in-sync replicas"
	default:
		report.Reason = fmt.Sprintf("%d partitions would fall below their minimum of in-sync replicas", report.PartitionCount)
	}
}

// addDependents makes the report unsafe if other brokers depend on this broker's ZooKeeper, or if that cannot be found out.
func (s *Safety) addDependents(ctx context.Context, report *web.SafetyReport) {
	var err error
	report.ZooKeeperFor, err = s.dependents(ctx)
	if err != nil {
		report.Safe = false
		report.Reason = fmt.Sprintf("the other brokers cannot be read from ZooKeeper: %v", err)
	} else if len(report.ZooKeeperFor) > 0 {
		report.Safe = false
		names := diagnose.BrokerNames(report.ZooKeeperFor)
		report.Reason = fmt.Sprintf("this broker runs the only ZooKeeper of %s; %s", names, report.Reason)
	}
}

// dependents returns all other live brokers if this broker runs the embedded ZooKeeper, and otherwise none.
func (s *Safety) dependents(ctx context.Context) (ids []int32, err error) {
	if !s.Embedded {
		return nil, nil
	}
	live, _, err := s.Brokers.List(ctx, nil)
	for _, b := range live {
		if b.ID != s.BrokerID {
			ids = append(ids, b.ID)
		}
	}
	return ids, err
}

// unresponsive returns the other brokers in the ISRs that do not respond.
func (s *Safety) unresponsive(ctx context.Context, states []zkmeta.PartitionEntry) []int32 {
	others := map[int32]bool{}
	for _, e := range states {
		for _, id := range e.State.ISR {
			if id != s.BrokerID {
				others[id] = true
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var mu sync.Mutex
	var silent []int32
	var asking sync.WaitGroup
	for id := range others {
		asking.Go(func() {
			// Any broker responds to this request, which asks for nothing.
			target := peer.Target{Broker: id, Purpose: peer.ForReports}
			if _, err := s.Peers.Send(ctx, target, kmsg.NewPtrOffsetForLeaderEpochRequest()); err != nil {
				mu.Lock()
				defer mu.Unlock()
				silent = append(silent, id)
			}
		})
	}
	asking.Wait()
	slices.Sort(silent)
	return silent
}
