package console

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/admin/checkup"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// diagnosis has the problems of the cluster, as far as one user's rights let the console see them. The template in
// problems_page.templ shows it, and also uses checked and afterAffected.
type diagnosis struct {
	Problems  []diagnose.Problem
	Notes     []string
	Evictions []string // the recent cases in which the other brokers have voted an unresponsive one out
	// Count is the number of problems. Problems has fewer if one check has found very many.
	Count int
	Time  time.Time     // when the diagnosis ended
	took  time.Duration // how long the checks ran; a slow diagnosis is reused for longer
}

// checked says what a diagnosis covers.
const checked = "Checked in the whole cluster: " +
	"partitions that wait for replicas, are without a leader, below their minimum ISR or under-replicated; " +
	"brokers that do not respond, cannot reach each other, cannot log in at each other or are evicted; misspelt settings; " +
	"lost records; offsets beyond the end of a log; " +
	"log directories that are full, slow, damaged, unchecked or have failed; relay topics and queues that are held up; tiered storage; mirrors; " +
	"transactions that hold back consumers; groups whose lag grows; streams groups that are not ready; " +
	"ZooKeeper, certificates and open files."

// afterAffected returns the text after the i-th name in p.Affected. A problem affects p.Total things, such as partitions, and
// p.Affected may name only the first few of them.
func afterAffected(p diagnose.Problem, i int) string {
	switch {
	case i < len(p.Affected)-1:
		return ", "
	case p.Total > len(p.Affected):
		return ", and others"
	}
	return ""
}

const (
	// pingLimit is how long a broker may take for its first response to the checks.
	pingLimit = 1500 * time.Millisecond
	// maxUnchecked limits how many skipped checks the page names. There can be many, because each queue has its own checks.
	maxUnchecked = 20
)

func showProblems(r *request) error {
	d, err := r.awaitDiagnosis(r.Context())
	if err != nil {
		return err
	}
	return r.show(page{title: "Problems", content: d.html(), actions: lossLinks(d.Problems)})
}

// readDiagnosis runs the checks that gracchus doctor runs.
func readDiagnosis(ctx context.Context, r *request) (*diagnosis, error) {
	meta, err := r.cluster().metadata(ctx)
	if err != nil {
		return nil, err
	}
	found := checkup.Run(ctx, checkup.Cluster{
		Client:     r.client,
		Metadata:   meta,
		Source:     r.ownBroker(), // the broker from which meta came
		VisitLimit: pingLimit,
		Patience:   responseTimeout, // for each later response
	})
	r.memory.sawGroups(found.Groups) // lets r.memory estimate how much the next reading needs
	problems := found.Problems()
	shown, omissionNotes := diagnose.Shorten(problems)
	notes := append(uncheckedNotes(found.UnknownFacts), omissionNotes...)
	return &diagnosis{Problems: shown, Count: len(problems), Notes: notes, Evictions: found.Evictions}, nil
}

// uncheckedNotes returns a note for each check that could not be made.
func uncheckedNotes(unknownFacts []diagnose.UnknownFact) (notes []string) {
	for _, fact := range unknownFacts[:min(len(unknownFacts), maxUnchecked)] {
		notes = append(notes, "Not checked: "+fact.What+". "+sentence(explain(fact.Err)))
	}
	if more := len(unknownFacts) - maxUnchecked; more > 0 {
		notes = append(notes, "Not checked: "+formatCount(more)+" more, which gracchus doctor --json lists.")
	}
	return notes
}
