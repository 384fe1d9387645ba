package diagnose

import (
	"encoding/json"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestFailedLoginsOfOneBrokerAreOneProblem(t *testing.T) {
	var all FailedLogins
	if err := json.Unmarshal([]byte(`[
		{"from":3,"to":1,"listener":"IN","cause":"credentials","mechanism":"PLAIN"},
		{"from":3,"to":2,"listener":"IN","cause":"credentials","mechanism":"PLAIN"},
		{"from":1,"to":4,"listener":"IN","cause":"cluster-action"},
		{"from":2,"to":4,"listener":"IN","cause":"cluster-action"},
		{"from":2,"to":5,"listener":"IN","cause":"of-a-later-release","detail":"a reason"}]`), &all); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, p := range all.Problems() {
		got = append(got, p.What)
	}
	want := []string{
		"Broker 3 cannot authenticate at brokers 1, 2 on listener IN: the credentials for PLAIN are refused.",
		"Brokers 1, 2 can log in at broker 4 on listener IN, but lack the right ClusterAction there.",
		"Broker 2 cannot authenticate at broker 5 on listener IN: a reason.",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	checkLevels(t, all.Problems())
}

func TestAdviceAboutABrokerThatCannotLogIn(t *testing.T) {
	for id, involved := range map[int32]bool{1: true, 2: true, 12: false} {
		list := listOf([]int32{id})
		failover := Failover{Links: []BrokenLink{{7, id, "unreliable"}}, Evictions: []Eviction{{Broker: id}}}
		problems := slices.Concat(failover.Problems(), Brokers("", []Broker{{ID: id, Err: syscall.ECONNREFUSED}}))
		for _, kind := range []partitionKind{leaderDown, replicaDown, replicaBehind} {
			problems = append(problems, partitionCause{kind, list}.describe(1))
		}
		FailedLogins{{From: 1, To: 2}}.CorrectAdvice(problems)
		failover.CorrectAdvice(problems)
		for _, p := range problems {
			if strings.HasPrefix(p.Do, "First repair the failed login") != involved {
				t.Errorf("broker %d, %v: %s", id, p.Check, p.Do)
			}
		}
	}
}

// The kind of an advice decides, and not its words.
func TestAdviceWithOtherWords(t *testing.T) {
	problems := []Problem{partitionCause{replicaDown, listOf([]int32{1})}.describe(1), {Do: "Start broker 1. Or run gracchus cluster decommission."}}
	problems[0].Do = "Other words."
	evicted, lost := slices.Clone(problems), append(slices.Clone(problems), ZooKeepers([]ZooKeeper{{Lost: 1}})...)
	(&Failover{Evictions: []Eviction{{Broker: 1}}}).CorrectAdvice(evicted)
	BlameZooKeeper(lost)
	for _, got := range [][]Problem{evicted, lost} {
		if got[0].Do == problems[0].Do || got[1].Do != problems[1].Do {
			t.Errorf("got %q and %q", got[0].Do, got[1].Do)
		}
	}
}
