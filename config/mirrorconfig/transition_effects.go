package mirrorconfig

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// These functions adjust the settings of a mirrored topic when its state changes. Each edits and returns t, which has the new
// state, but still the stored values of the other settings. c.wanted is what the request asks for, and c.before the unchanged topic.

func setStateOnly(t Topic, _ change) (Topic, error) { return t, nil }

// ignoreRequest keeps the topic as it was, including its state.
func ignoreRequest(_ Topic, c change) (Topic, error) { return c.before, nil }

// follow makes the topic a copy in the mirror that was asked for. Of its earlier settings, only Stopped stays.
func follow(t Topic, c change) (Topic, error) {
	return Topic{Mirror: c.wanted.Mirror, State: Following, Stopped: t.Stopped}, nil
}

// discardFromForks stores the forks that the client names. Their partitions must be diverged.
func discardFromForks(t Topic, c change) (Topic, error) {
	forks, err := ParseForks(c.wanted.Forks)
	if err != nil {
		return t, fmt.Errorf("%w; use gracchus mirror follow --discard", err)
	}
	stopped := parseStopped(t.Stopped)
	for partition := range forks {
		if stopped[partition] != string(mirrorstatus.Diverged) {
			return t, fmt.Errorf("the partition %d is not diverged, so it has nothing to discard", partition)
		}
	}
	t.Forks = c.wanted.Forks
	isDiscarded := func(partition int32, _ LostTail) bool {
		_, hasFork := forks[partition]
		return hasFork
	}
	// The operator gives up the last records of these partitions, so they no longer count as lost.
	return t.WithoutLost(isDiscarded), nil
}

// checkTruncationConfirmed refuses the change of state unless the same request deletes the setting Forks. That is how the client
// confirms that it has waited for the truncation.
func (c change) checkTruncationConfirmed() error {
	if c.wanted.Forks != "" {
		return &SettingError{Name: TopicState} // tells the user to leave this change to the command "gracchus mirror"
	}
	return nil
}

// followAfterDiscard removes the truncated partitions from Stopped, so that they are copied again.
func followAfterDiscard(t Topic, c change) (Topic, error) {
	if err := c.checkTruncationConfirmed(); err != nil {
		return t, err
	}
	forks, _ := ParseForks(t.Forks)
	truncated := map[int32]string{}
	for partition := range forks {
		truncated[partition] = "" // for WithStopped, an empty state removes the partition
	}
	t.Forks = ""
	return t.WithStopped(truncated), nil
}

// discardFromEnds sets Forks to the offsets in Ends, so that all records above the copied ones are discarded.
func discardFromEnds(t Topic, _ change) (Topic, error) {
	forks := map[int32]int64{}
	for partition, end := range parseEnds(t.Ends) {
		forks[int32(partition)] = end
	}
	t.Forks = FormatForks(forks)
	return t, nil
}

// followAfterDrill leaves Stopped as it is, so a partition that had stopped before the drill is still stopped.
func followAfterDrill(t Topic, c change) (Topic, error) {
	if err := c.checkTruncationConfirmed(); err != nil {
		return t, err
	}
	return dropForksAndEnds(t, c)
}

// storeEnds stores what the controller has learned from the leaders: where each copy has ended, and which have stopped.
func storeEnds(t Topic, c change) (Topic, error) {
	t.Ends = c.wanted.Ends
	t.Stopped = c.wanted.Stopped
	return t, nil
}

func dropForks(t Topic, _ change) (Topic, error) {
	t.Forks = ""
	return t, nil
}

func dropForksAndEnds(t Topic, _ change) (Topic, error) {
	t.Forks = ""
	t.Ends = ""
	return t, nil
}

// fence is for a topic that begins to refuse producers. It saves the old state for unfence.
func fence(t Topic, c change) (Topic, error) {
	t.StateBeforeFence = c.before.State
	return t, nil
}

func unfence(t Topic, _ change) (Topic, error) {
	t.State = t.StateBeforeFence
	t.StateBeforeFence = NoState
	return t, nil
}
