package diagnose

import (
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A broker that was killed is evicted until its session ends.
func TestDeletionsOfEvictedBrokerKeepAdviceIfLost(t *testing.T) {
	problems := Deletions([]replicastatus.Deletion{{Topic: "z", Down: []int32{3}}})
	f := Failover{Evictions: []Eviction{{Broker: 3}}}
	f.CorrectAdvice(problems)
	for _, want := range []string{f.Evictions[0].whatToDo(), "cluster decommission 3", "empty log directories"} {
		if !strings.Contains(problems[0].Do, want) {
			t.Errorf("the advice is %q, want it to contain %q", problems[0].Do, want)
		}
	}
}
