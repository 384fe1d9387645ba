package diagnose

import (
	"slices"
	"strings"
	"testing"
)

// The log of a topic that exists must not be moved away.
func TestRefusedReplicasHaveAdviceByOwner(t *testing.T) {
	problems := refusedReplicas(3, []RefusedLog{{Dir: "/d/b-0", Owner: "B"}, {Dir: "/d/a-1"}, {Dir: "/d/a-0"}})
	checkLevels(t, problems)
	if len(problems) != 2 {
		t.Fatalf("the problems are %+v, want two", problems)
	}
	if p := problems[0]; !slices.Equal(p.Affected, []string{"/d/a-0", "/d/a-1"}) || p.Do != EarlierTopicAdvice {
		t.Errorf("the problem of the earlier topic is %+v", p)
	}
	if p := problems[1]; !strings.Contains(p.What, "belongs to the topic B") || !strings.Contains(p.Do, "directory to B") {
		t.Errorf("the problem of the topic that exists is %+v", p)
	}
}
