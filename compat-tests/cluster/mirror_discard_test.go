package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// This file checks "mirror follow" for logs that differ.

// The usual times until topics follow, and until a discarding one is truncated.
const (
	usualFollow  = 200 * time.Millisecond
	usualDiscard = 100 * time.Millisecond
)

// disturbance makes runs of a command that need not succeed.
type disturbance func(usual time.Duration, verb string, flags ...string)

func undisturbed(time.Duration, string, ...string) {}

// endsOf returns the forks of logs that will differ from their next records on.
func endsOf(views []logView) forks {
	f := forks{}
	for _, v := range views {
		f[v.String()] = v.end
	}
	return f
}

// followDiscarding makes idle topics of the target follow, which have records behind their forks. Without --discard, the command
// must name these and change nothing. With it, no replica and no group may stay after a fork.
func (m *mirror) followDiscarding(f forks, disturb disturbance, topics ...string) {
	defer m.describeAfterFailure()
	t, s, flags := m.t, m.target, selecting(topics...)
	before := s.readAll(slices.Sorted(slices.Values(topics))...)
	var atEnd, atFork, earlier []kadm.Offset
	for _, v := range before {
		at := func(offset int64) kadm.Offset {
			return kadm.Offset{Topic: v.topic, Partition: v.partition, At: offset, LeaderEpoch: -1}
		}
		atEnd, atFork, earlier = append(atEnd, at(v.end)), append(atFork, at(f.of(v))), append(earlier, at(f.of(v)-1))
	}
	fast, slow := fmt.Sprint("fast-", recordNumber.Add(1)), fmt.Sprint("slow-", recordNumber.Add(1))
	s.commit(fast, atEnd...)
	s.commit(slow, earlier...)

	disturb(usualFollow, "follow", flags...)
	require(t, "without --discard", checkNamed(before, f, m.refused(onlyHere, "follow", flags...)))
	require(t, "without --discard", s.compareOffsets(fast, atEnd...))
	forked := slices.DeleteFunc(before, func(v logView) bool { return f.of(v) == v.end })
	m.checkUnchanged(forked)

	flags = append(flags, "--discard")
	disturb(usualDiscard, "follow", flags...)
	m.run("follow", flags...)
	s.checkTruncated(forked, f)
	require(t, "after --discard", errors.Join(s.compareOffsets(fast, atFork...), s.compareOffsets(slow, earlier...)))
}

// checkTruncated checks the files of all replicas right after a truncation. A restart would rebuild their indexes.
func (s *site) checkTruncated(before []logView, f forks) {
	s.t.Helper()
	for _, v := range before {
		for _, broker := range s.cluster.Members {
			name := fmt.Sprintf("%v on broker %d", v, broker.ID)
			slowPoller.UntilNil(s.t, name+" has the right index", func() error { // the copy and the cleaner go on
				replica, err := v.onDisk(broker, false)
				if err != nil {
					return err
				}
				require(s.t, name, checkDiscarded(v, replica, f.of(v)))
				return checkTxnIndex(replica)
			})
		}
	}
}

// copyAgain deletes a topic that cannot be truncated. First --discard must refuse it, and change nothing.
func (m *mirror) copyAgain(topic string) {
	m.t.Helper()
	before := m.target.read(topic)
	m.refused("delete the topic", "follow", "--topics", topic, "--discard")
	m.checkUnchanged(before[:1]) // the others need not have a fork
	deleteTopic(m.t, m.target.client, topic)
}

// checkUnchanged compares partitions of the target with earlier views. A killed broker may have forgotten a trim.
func (m *mirror) checkUnchanged(before []logView) {
	m.t.Helper()
	now := map[string][]logView{}
	for _, v := range before {
		if now[v.topic] == nil {
			now[v.topic] = m.target.read(v.topic)
		}
		require(m.t, v.String()+" has changed", checkCaughtUp(v, now[v.topic][v.partition].from(v.start)))
	}
}
