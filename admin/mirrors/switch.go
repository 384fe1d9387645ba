package mirrors

import (
	"context"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// The main steps of a switch are AwaitComplete, Stop and Verify. A topic's state goes from Following to Stopping, in which the
// leaders end the copy, and then to Promoted.

// Switch promotes topics of a mirror. All of its state is in the cluster, so it can be repeated if it is interrupted after any step.
type Switch struct {
	Command
	Topics    *mirrorconfig.Pattern // nil selects all topics; the mirror then stops copying new ones
	Fence     *Fence                // makes the source refuse producers; nil if the operator stops them
	KeepDrill bool                  // topics in a drill are promoted with the records of the drill

	// MovedAway has the topics that the switch leaves out, because an earlier switch has moved their clients away from this cluster.
	MovedAway []string
}

// Find is like the package's function Find. But it retries, and keeps only the topics of the switch.
func (s *Switch) Find(ctx context.Context) (*Mirror, error) {
	m, err := s.findWithRetries(ctx)
	if err != nil {
		return nil, err
	}
	return s.selectTopics(m), nil
}

// selectTopics removes from m the topics that are no part of the switch, and returns m. It lists in s.MovedAway the topics that it
// removes because their clients have moved away.
func (s *Switch) selectTopics(m *Mirror) *Mirror {
	m = m.keepMatching(s.Topics)
	// A switch in the opposite direction had this cluster as its source, and has left the topics here in the state Fenced.
	s.MovedAway = m.Names(mirrorconfig.Fenced)
	m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool { return t.State == mirrorconfig.Fenced })
	return m
}

// CheckRights returns an error if the brokers would refuse to switch one of the topics.
func (s *Switch) CheckRights(ctx context.Context, m *Mirror) error {
	return Poll(ctx, After(s.Patience), func() error {
		return validateTopics(ctx, s.Client, m.Names(mirrorconfig.Following), toState(mirrorconfig.Stopping))
	})
}

// Stop stops copying the topics that wanted selects, and waits until their leaders take writes. This promotes the topics.
func (s *Switch) Stop(ctx context.Context, wanted func(topic string) bool) (*Mirror, error) {
	var m *Mirror
	isFirstWrite := true
	err := pollWhileProgress(ctx, s.Patience, func() (err error) {
		m, err = Find(ctx, s.Client, s.Mirror)
		if err != nil {
			return err
		}
		m = s.selectTopics(m)
		m.Topics = slices.DeleteFunc(m.Topics, func(t Topic) bool { return !wanted(t.Name) })
		statesToStop := []mirrorconfig.State{
			mirrorconfig.Following,
			mirrorconfig.Discarding,    // the leaders are truncating records that the source lacks
			mirrorconfig.DrillStarting, // the leaders are ending the copy for a drill
			mirrorconfig.DrillEnding,   // the leaders are truncating the records of a drill
		}
		if isFirstWrite {
			// An interrupted command may have stored Stopping without the leaders learning of it. So store it again.
			statesToStop = append(statesToStop, mirrorconfig.Stopping)
		}
		if err := alterTopics(ctx, s.Client, m.Names(statesToStop...), toState(mirrorconfig.Stopping)); err != nil {
			return err
		}
		isFirstWrite = false
		if s.KeepDrill { // in the state Drill, the copy has ended and the leaders take writes, so the topics can skip Stopping
			if err := alterTopics(ctx, s.Client, m.Names(mirrorconfig.Drill), toState(mirrorconfig.Promoted)); err != nil {
				return err
			}
		}
		return m.NotPromoted().Err()
	})
	return m, err
}

// EndSearch makes the mirror stop searching the source for new topics to copy, if the switch is for all topics.
func (s *Switch) EndSearch(ctx context.Context) error {
	if s.Topics != nil {
		return nil
	}
	return Poll(ctx, After(s.Patience), func() error {
		return removeMirrorSetting(ctx, s.Client, s.Mirror, mirrorconfig.Topics)
	})
}

// Verify returns an error if the source has, or may have, records that this cluster lacks. before describes the mirror at the
// start of the switch.
func (s *Switch) Verify(ctx context.Context, before *Mirror) error {
	// First wait until the topics are promoted, and the source's end offsets are known.
	var m *Mirror
	err := Poll(ctx, After(s.Patience), func() (err error) {
		if s.Fence != nil { // another command may have removed the fence
			fencedTopics := slices.Sorted(maps.Keys(s.Fence.obeyed))
			if err := s.Fence.check(ctx, fencedTopics); err != nil {
				return err
			}
		}
		m, err = Refresh(ctx, s.Client, s.Mirror)
		if err != nil {
			return err
		}
		m = s.selectTopics(m)
		return m.verificationObstacles(before).Err()
	})
	if err != nil {
		return err
	}
	// Then collect what this cluster lacks.
	found := m.UncopiedRecords()
	for _, name := range m.Names(mirrorconfig.Following) {
		found.add(name, "the topic is new at the source, and still follows; repeat the command")
	}
	found = append(found, m.copyObstacles()...)
	return found.Err()
}
