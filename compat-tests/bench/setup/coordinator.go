package setup

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

const OffsetsPartitions = 50

// OffsetsPartition returns the partition that stores the offsets of a group. It follows from
// the group name's hash as a Java string. The name must be ASCII.
func OffsetsPartition(group string) int {
	var hash int32
	for _, c := range []byte(group) {
		hash = 31*hash + int32(c)
	}
	if hash < 0 {
		hash = max(-hash, 0) // the lowest number has no opposite, and counts as 0
	}
	return int(hash) % OffsetsPartitions
}

// OneOfEach returns one of the groups for each partition of __consumer_offsets that stores any
// of them.
func OneOfEach(groups []string) []string {
	var some []string
	var seen [OffsetsPartitions]bool
	for _, group := range groups {
		if p := OffsetsPartition(group); !seen[p] {
			seen[p] = true
			some = append(some, group)
		}
	}
	return some
}

// UntilCoordinated creates __consumer_offsets if it does not exist. It then waits until one
// group of each partition can read its offsets, and checks that there are as many as want says.
func UntilCoordinated(addr string, groups []string, want int) error {
	w, err := wire.Dial(addr)
	if err != nil {
		return err
	}
	defer w.Close()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = groups[:1]
	err = w.Insist(func() (int16, error) {
		answer, err := w.Ask(find)
		if err != nil {
			return 0, err
		}
		return answer.(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode, nil
	})
	if err != nil {
		return fmt.Errorf("find a coordinator: %w", err)
	}
	for _, group := range OneOfEach(groups) {
		if err := offsetsOf(w, group, want); err != nil {
			return err
		}
	}
	return nil
}

// offsetsOf waits until a group's coordinator returns the group's offsets. It fails if their
// number is not want.
func offsetsOf(w *wire.Conn, group string, want int) error {
	request := kmsg.NewPtrOffsetFetchRequest()
	of := kmsg.NewOffsetFetchRequestGroup()
	of.Group = group
	request.Groups = append(request.Groups, of)
	has := 0
	err := w.Insist(func() (int16, error) {
		answer, err := w.Ask(request)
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

func Numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s-%d", prefix, i)
	}
	return names
}
