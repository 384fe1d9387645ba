package diagnose

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEvictions(t *testing.T) {
	at := time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)
	crash := Eviction{Broker: 3, Epoch: 10, By: 2, Time: at, Votes: []BrokenLink{{1, 3, "connection refused"}, {2, 3, "connection refused"}}}
	over := crash
	over.Over = true
	cut := Eviction{Broker: 3, Epoch: 20, By: 1, Time: at.Add(time.Hour), OneEnd: true, Votes: []BrokenLink{{2, 3, "no response"}, {3, 2, "no response"}}}
	behind, current := Failover{Evictions: []Eviction{crash}}, Failover{Evictions: []Eviction{over, cut}}

	var f Failover
	for _, report := range []Failover{behind, current, {}, current, behind} {
		f.Add(report)
	}
	expect(t, f.Problems(), "warning evicted-broker: Broker 3 was evicted by broker 1 at 2026-05-04 04:02:01 UTC, as one end of a broken link: "+
		"broker 2 could not reach broker 3 (no response); broker 3 could not reach broker 2 (no response). It counts as not running. -> "+
		"Start broker 3 if its process has ended. Otherwise repair its network or its machine: it comes back without a restart.")
	want := []string{"Broker 3 was evicted by broker 2 at 2026-05-04 03:02:01 UTC: brokers 1, 2 could not reach broker 3 (connection refused)."}
	if got := f.History(cut.Time); !slices.Equal(got, want) {
		t.Errorf("the history is %q, want %q", got, want)
	}
	if got := f.History(at.Add(recentEviction)); got != nil {
		t.Errorf("a day later the history is %q", got)
	}
}

func TestBrokenLinks(t *testing.T) {
	var f Failover
	for _, l := range []BrokenLink{{1, 3, "no response"}, {2, 3, "no response"}, {4, 3, "connection refused"}} {
		f.Add(Failover{Links: []BrokenLink{l}})
	}
	const do = " -> Start broker 3 if its process has ended. Otherwise check the advertised address of its inter-broker listener, the firewalls and the routes."
	expect(t, f.Problems(),
		"warning broken-link: Brokers 1, 2 cannot reach broker 3: no response."+do,
		"warning broken-link: Broker 4 cannot reach broker 3: connection refused."+do)
}

func TestAdviceForAnEvictedBroker(t *testing.T) {
	f := Failover{Evictions: []Eviction{{Broker: 1}, {Broker: 2, Over: true}}}
	for id, evicted := range map[int32]bool{1: true, 2: false, 12: false} {
		down := listOf([]int32{id})
		problems := []Problem{partitionCause{kind: leaderDown, brokers: down}.describe(1), partitionCause{kind: replicaDown, brokers: down}.describe(1)}
		f.CorrectAdvice(problems)
		for _, p := range problems {
			if strings.Contains(p.Do, "repair its network") != evicted {
				t.Errorf("broker %d: %s", id, p.Do)
			}
		}
	}
}

func TestSeveralServersFitOneLine(t *testing.T) {
	if p := NoConnection(errors.Join(errors.New("a"), errors.New("b"))); !strings.HasSuffix(p.What, ": a; b.") {
		t.Errorf("got %q", p.What)
	}
}
