package topics

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
)

func TestHasLeaders(t *testing.T) {
	led := func(id int32) cluster.Partition { return cluster.Partition{ID: id, Leader: 1} }
	orphan := func(id int32) cluster.Partition { return cluster.Partition{ID: id, Leader: cluster.NoLeader} }
	tests := []struct {
		partitions []cluster.Partition
		wanted     int32
		want       bool
	}{
		{nil, 1, false},
		{[]cluster.Partition{led(0), led(1)}, 2, true},
		{[]cluster.Partition{led(0), led(1)}, 3, false},
		{[]cluster.Partition{led(0), led(2)}, 2, false},
		{[]cluster.Partition{led(0), orphan(1)}, 2, false},
		{[]cluster.Partition{led(0), led(1), orphan(2)}, 2, true},
	}
	for _, test := range tests {
		v := cluster.NewView()
		v.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: "t", Partitions: test.partitions}}})
		if got := hasLeaders(v.Snapshot(), "t", 0, test.wanted); got != test.want {
			t.Errorf("%v has %d leaders: %v", test.partitions, test.wanted, got)
		}
	}
}

// Topics arrive in the view one by one, and the last one never does.
func TestCostOfAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 200
		m := &Manager{view: cluster.NewView()}
		wanted := []string{"never"}
		for i := range n {
			wanted = append(wanted, strconv.Itoa(i))
		}
		wanted[0], wanted[n/2] = wanted[n/2], wanted[0]
		go func() {
			for i := range n {
				time.Sleep(time.Millisecond)
				m.view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{{Name: strconv.Itoa(i), Partitions: []cluster.Partition{{Leader: 1}}}}})
			}
		}()
		checks := 0
		errs := make([]error, len(wanted))
		m.await(t.Context(), time.Now(), time.Second, errs, func(s *cluster.Snapshot, i int) bool {
			checks++
			return hasLeaders(s, wanted[i], 0, 1)
		})
		missing := map[string]bool{}
		for i, err := range errs {
			if err != nil {
				missing[wanted[i]] = true
			}
		}
		if len(missing) != 1 || !missing["never"] || checks > 3*n {
			t.Errorf("missing %v after %d checks; want one topic, and at most %d checks", missing, checks, 3*n)
		}
	})
}
