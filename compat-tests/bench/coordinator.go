package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const offsetsPartitions = 50

// offsetsPartition returns the partition that stores the offsets of a group. It follows from
// the group name's hash as a Java string. The name must be ASCII.
func offsetsPartition(group string) int {
	var hash int32
	for _, c := range []byte(group) {
		hash = 31*hash + int32(c)
	}
	if hash < 0 {
		hash = max(-hash, 0) // the lowest number has no opposite, and counts as 0
	}
	return int(hash) % offsetsPartitions
}

// oneOfEach returns one of the groups for each partition of __consumer_offsets that stores any
// of them.
func oneOfEach(groups []string) []string {
	var some []string
	var seen [offsetsPartitions]bool
	for _, group := range groups {
		if p := offsetsPartition(group); !seen[p] {
			seen[p] = true
			some = append(some, group)
		}
	}
	return some
}

// untilCoordinated creates __consumer_offsets if it does not exist. It then waits until one
// group of each partition can read its offsets, and checks that there are as many as want says.
func untilCoordinated(addr string, groups []string, want int) error {
	w, err := dial(addr)
	if err != nil {
		return err
	}
	defer w.close()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = groups[:1]
	err = w.insist(func() (int16, error) {
		answer, err := w.ask(find)
		if err != nil {
			return 0, err
		}
		return answer.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode, nil
	})
	if err != nil {
		return fmt.Errorf("find a coordinator: %w", err)
	}
	for _, group := range oneOfEach(groups) {
		if err := w.offsetsOf(group, want); err != nil {
			return err
		}
	}
	return nil
}

// offsetsOf waits until a group's coordinator returns the group's offsets. It fails if their
// number is not want.
func (w *wire) offsetsOf(group string, want int) error {
	request := kmsg.NewPtrOffsetFetchRequest()
	of := kmsg.NewOffsetFetchRequestGroup()
	of.Group = group
	request.Groups = append(request.Groups, of)
	has := 0
	err := w.insist(func() (int16, error) {
		answer, err := w.ask(request)
		if err != nil {
			return 0, err
		}
		its := answer.(*kmsg.OffsetFetchResponse).Groups[0]
		has = 0
		for _, t := range its.Topics {
			has += len(t.Partitions)
		}
		return its.ErrorCode, nil
	})
	if err == nil && has != want {
		err = fmt.Errorf("there are %d instead of %d", has, want)
	}
	if err != nil {
		return fmt.Errorf("fetch the offsets of group %s: %w", group, err)
	}
	return nil
}

// insist repeats a request until the coordinator is available.
func (w *wire) insist(ask func() (code int16, err error)) (err error) {
	unavailable := []error{kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator}
	poll.Within(loadLimit).Every(2 * time.Millisecond).Reaches(func() bool {
		var code int16
		code, err = ask()
		if err != nil {
			return true
		}
		err = kerr.ErrorForCode(code)
		return !slices.Contains(unavailable, err)
	})
	return err
}

func groupNames(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", prefix, i)
	}
	return names
}
