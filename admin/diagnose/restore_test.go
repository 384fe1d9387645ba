package diagnose

import (
	"slices"
	"strings"
	"testing"
)

func TestRestoredPartitionsWithoutLeader(t *testing.T) {
	for want, running := range map[string][]int32{"Start broker 2,": {1}, "gracchus restore --pending": {1, 2}} {
		all := Partitions(running, slices.Values([]Partition{{Topic: "t", Leader: -1, Replicas: []int32{1, 2}}}))
		if len(all) != 1 || all[0].Level != Failure || !strings.Contains(all[0].Do, want) {
			t.Errorf("with the brokers %v the problems are %+v, want the advice %q", running, all, want)
		}
	}
}
