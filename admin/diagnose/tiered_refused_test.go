package diagnose

import (
	"slices"
	"strings"
	"testing"
)

func TestRefusedReplicasAreNoFailedDisk(t *testing.T) {
	for want, p := range map[string]Partition{
		"and restart broker 2.":     {Leader: 1, ISR: []int32{1}, Refused: []int32{2}},
		"and restart brokers 1, 2.": {Leader: -1, ISR: []int32{1, 2}, Refused: []int32{1, 2}},
		"Repair the disk":           {Leader: 1, ISR: []int32{1}},
		"only with the settings":    {Leader: 1, ISR: []int32{1}, Replicas: []int32{1, 3}},
	} {
		if p.Tiered, p.Offline = true, []int32{1, 2, 3}; p.Replicas == nil {
			p.Replicas = []int32{1, 2}
		}
		if problems := Partitions([]int32{1, 2}, slices.Values([]Partition{p})); len(problems) != 1 || !strings.Contains(problems[0].Do, want) {
			t.Errorf("%+v: got %+v, want one problem with the advice %q", p, problems, want)
		}
	}
}
