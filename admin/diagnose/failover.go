package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Failover is what brokers know about failed links between them, and about evictions.
type Failover struct {
	Links     []BrokenLink `json:"links,omitempty"`
	Evictions []Eviction   `json:"evictions,omitempty"` // oldest first
}

// BrokenLink says that the probes from one broker to another fail. If From equals To, that broker reports that it is itself
// cut off from most other brokers. Such a link occurs in Eviction.Votes, but not in Failover.Links.
type BrokenLink struct {
	From     int32  `json:"from"`
	To       int32  `json:"to"`
	Evidence string `json:"evidence"` // such as "connection refused"
}

// Eviction says that one broker has deleted the registration of another.
type Eviction struct {
	Broker int32        `json:"broker"`
	Epoch  int64        `json:"epoch"` // the broker epoch of the deleted registration
	By     int32        `json:"by"`
	Time   time.Time    `json:"time"`
	Votes  []BrokenLink `json:"votes"` // the reports of broken links that led to the eviction
	// OneEnd means that there were too few votes for a quorum. The broker was evicted all the same, because it is at one end of
	// the links that the votes report as broken.
	OneEnd bool `json:"oneEnd,omitempty"`
	// Over means that the broker has registered again, or that its session has ended.
	Over bool `json:"over,omitempty"`
}

// recentEviction is how long an eviction that is over is still shown.
const recentEviction = 24 * time.Hour

// Add adds the report of another broker. Each broker reports only its own links, so links are never duplicates. But each
// reports all evictions of the cluster, so Add merges those.
func (f *Failover) Add(other Failover) {
	f.Links = append(f.Links, other.Links...)
	for _, e := range other.Evictions {
		i := slices.IndexFunc(f.Evictions, func(known Eviction) bool { return known.Broker == e.Broker && known.Epoch == e.Epoch })
		if i < 0 {
			f.Evictions = append(f.Evictions, e)
		} else if e.Over { // the earlier report was outdated
			f.Evictions[i].Over = true
		}
	}
	slices.SortStableFunc(f.Evictions, func(a, b Eviction) int { return a.Time.Compare(b.Time) })
}

// Problems returns the evictions that are not over, and one problem for each broker that others cannot reach.
func (f *Failover) Problems() (problems []Problem) {
	for _, e := range f.Evictions {
		if !e.Over {
			problems = append(problems, Problem{
				Level:  Warning,
				Check:  CheckEvictedBroker,
				What:   e.describe() + " It counts as not running.",
				Do:     e.whatToDo(),
				advice: advice{step: checkNetwork, broker: e.Broker},
			})
		}
	}
	for _, u := range groupLinks(f.Links) {
		problems = append(problems, Problem{
			Level: Warning,
			Check: CheckBrokenLink,
			What:  fmt.Sprintf("%s cannot reach broker %d: %s.", listOf(u.from).subject(), u.to, u.evidence),
			Do: fmt.Sprintf("Start broker %d if its process has ended. Otherwise check the advertised address of its "+
				"inter-broker listener, the firewalls and the routes.", u.to),
			advice: advice{step: checkNetwork, broker: u.to},
		})
	}
	return problems
}

// CorrectAdvice corrects the problems that other checks have found. Such a problem may tell the operator to start a broker that
// is in fact evicted. That broker's process may still run, so the new advice also names the network.
func (f *Failover) CorrectAdvice(problems []Problem) {
	for _, e := range f.Evictions {
		for i, p := range problems {
			if !e.Over && p.advice.startsBroker() && p.advice.broker == e.Broker {
				do := e.whatToDo()
				if p.advice.step == startOrMove { // a broker that is lost is evicted too, until its session ends
					do += " " + adviceIfLost(e.Broker)
				}
				problems[i].replaceAdvice(do)
			}
		}
	}
}

// History describes the recent evictions that are over, newest first. The method Problems leaves these out.
func (f *Failover) History(now time.Time) (sentences []string) {
	for _, e := range slices.Backward(f.Evictions) {
		if e.Over && now.Sub(e.Time) < recentEviction {
			sentences = append(sentences, e.describe())
		}
	}
	return sentences
}

func (e Eviction) whatToDo() string {
	return fmt.Sprintf("Start broker %d if its process has ended. Otherwise repair its network or its machine: "+
		"it comes back without a restart.", e.Broker)
}

func (e Eviction) describe() string {
	what := fmt.Sprintf("Broker %d was evicted by broker %d at %s UTC", e.Broker, e.By, e.Time.UTC().Format(time.DateTime))
	if e.OneEnd {
		what += ", as one end of a broken link"
	}
	var evidence []string
	for _, u := range groupLinks(e.Votes) {
		votedAgainstItself := slices.Equal(u.from, []int32{u.to})
		if votedAgainstItself {
			evidence = append(evidence, "it was cut off from most other brokers")
			continue
		}
		evidence = append(evidence, fmt.Sprintf("%v could not reach broker %d (%s)", listOf(u.from), u.to, u.evidence))
	}
	return what + ": " + strings.Join(evidence, "; ") + "."
}

// linkGroup has the broken links with the same target and the same evidence.
type linkGroup struct {
	from     []int32
	to       int32
	evidence string
}

func groupLinks(links []BrokenLink) (groups []linkGroup) {
	for _, l := range links {
		if i := slices.IndexFunc(groups, func(g linkGroup) bool { return g.to == l.To && g.evidence == l.Evidence }); i >= 0 {
			groups[i].from = append(groups[i].from, l.From)
		} else {
			groups = append(groups, linkGroup{from: []int32{l.From}, to: l.To, evidence: l.Evidence})
		}
	}
	return groups
}
