package main

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	commitsASecond = "commits/s"
	cpuPerCommit   = "cpu µs/commit"
)

// commitLoad is a cell of groupCommitsScenario. Each group has one member.
type commitLoad struct {
	groups int
	pause  time.Duration // of a member before each commit
}

func (l commitLoad) String() string {
	if l.pause > 0 {
		return fmt.Sprintf("%d groups with pauses of %v", l.groups, l.pause)
	}
	return fmt.Sprintf("%d groups", l.groups)
}

const mostCommittingGroups = 500

// Without pauses, the clients and the broker compete for the cores. The latencies then include the kernel's time slices.
var commitLoads = []commitLoad{{groups: 8}, {groups: 8, pause: 2 * time.Millisecond}, {groups: mostCommittingGroups}}

// groupCommitsScenario measures offset commits. Each member waits for the response before its next commit.
func groupCommitsScenario(b *bench) error {
	topic := b.topic()
	groups := groupNames("commits", mostCommittingGroups)
	for _, c := range b.startAll() {
		if err := createTopics(c.addr(), 1, topic); err != nil {
			return err
		}
		if err := untilCoordinated(c.addr(), groups, 0); err != nil {
			return err
		}
	}
	f, addr, err := startCrowdFloor(b, offsetsPartitions, false)
	if err != nil {
		return err
	}
	defer f.stop()
	loads := selected(b.scale, commitLoads)
	for i, l := range loads {
		name := l.String()
		b.progress.at(i, len(loads), name)
		turns := b.turns(func(c cluster) (Values, error) { return commitOnce(b, c, topic, groups[:l.groups], l.pause) })
		turns = append(turns, turn{theFloor, func() (Values, error) { return commitAtFloor(b, f, addr, topic, groups[:l.groups], l.pause) }})
		if err := b.measureLoad(name, cpuPerCommit, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

// commitOnce lets one member of each group commit for the duration of a turn.
func commitOnce(b *bench, c cluster, topic string, groups []string, pause time.Duration) (Values, error) {
	all, err := openConsumers(c.addr(), topic, groups, 1)
	if err != nil {
		return nil, err
	}
	defer all.close()
	if err := all.join(); err != nil {
		return nil, err
	}
	values, err := commitTurn(b, all, pause, c.spent)
	if err != nil {
		return nil, err
	}
	return values, all.leave()
}

// commitAtFloor is commitOnce for the floor, which has no groups to join.
func commitAtFloor(b *bench, f *floor, addr, topic string, groups []string, pause time.Duration) (Values, error) {
	all, err := openConsumers(addr, topic, groups, 1)
	if err != nil {
		return nil, err
	}
	defer all.close()
	return commitTurn(b, all, pause, f.spent)
}

func commitTurn(b *bench, all *consumers, pause time.Duration, spent func(func() error) (time.Duration, error)) (Values, error) {
	defer holdGarbage()()
	begin := time.Now()
	var took []float64
	var first atomic.Bool // a turn has a commit even if the machine stalls
	cpu, err := spent(func() (err error) {
		took, err = all.commit(func() bool {
			time.Sleep(pause)
			return time.Since(begin) < b.scale.commits || !first.Swap(true)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	n, lasted := float64(len(took)), time.Since(begin)
	slices.Sort(took)
	v := Values{cpuPerCommit: float64(cpu.Microseconds()) / n, p50: percentile(took, 0.5), p99: percentile(took, 0.99)}
	if pause == 0 { // otherwise the pauses set the rate
		v[commitsASecond] = n / lasted.Seconds()
	}
	return v, nil
}

// commit lets all members commit until more returns false. Each member sends its next commit as
// soon as the last one is answered. It returns the duration of each commit in ms.
func (c *consumers) commit(more func() bool) ([]float64, error) {
	took := make([][]float64, len(c.members))
	err := together(len(c.members), func(i int) (err error) {
		took[i], err = c.members[i].commitWhile(more)
		return err
	})
	return slices.Concat(took...), err
}

// commitWhile commits one offset after the other until more returns false. It returns the
// duration of each commit in ms.
func (m *member) commitWhile(more func() bool) (took []float64, err error) {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation = m.group, m.id, m.generation
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = m.topic
	topic.Partitions = append(topic.Partitions, kmsg.NewOffsetCommitRequestTopicPartition())
	request.Topics = append(request.Topics, topic)
	for more() {
		topic.Partitions[0].Offset++
		begin := time.Now()
		if err := m.commit(request); err != nil {
			return nil, err
		}
		took = append(took, time.Since(begin).Seconds()*1e3)
	}
	return took, nil
}

func (w *wire) commit(request *kmsg.OffsetCommitRequest) error {
	answer, err := w.ask(request)
	if err != nil {
		return err
	}
	for _, t := range answer.(*kmsg.OffsetCommitResponse).Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("group %s commits for %s-%d: %w", request.Group, t.Topic, p.Partition, err)
			}
		}
	}
	return nil
}
