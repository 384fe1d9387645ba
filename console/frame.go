package console

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// clusterName tells people which cluster they look at. Both functions may be nil.
type clusterName struct {
	configured func() string
	address    func() string
}

// nameFor returns the name that a visitor may see, or "". Everybody sees the configured name, even before a login. Without one,
// it returns the broker's address. That is not public, so only a visitor who may use the console gets it.
func (c clusterName) nameFor(v visitor) string {
	if c.configured != nil {
		if name := strings.TrimSpace(c.configured()); name != "" {
			return fmt.Sprintf("%.100s", name) // at most 100 characters
		}
	}
	if c.address != nil && v.admitted {
		return c.address()
	}
	return ""
}

// tabTitle returns the title of the browser's tab. It begins with the cluster, because browsers cut off the end.
func (f frame) tabTitle() string {
	title := f.title + " · Gracchus"
	if f.Cluster != "" {
		title = f.Cluster + " · " + title
	}
	return title
}

// problemCount is what the menu says about problems. The zero value says that nothing is known.
type problemCount struct {
	count    int
	worst    diagnose.Level
	complete bool // everything was checked
}

// visitorWithProblems returns the request's visitor with the number of problems for the menu. The number comes from the last diagnosis:
// the last run of the cluster's health checks for this user. visitorWithProblems does not wait for a new run.
func (r *request) visitorWithProblems() visitor {
	v := r.visitor
	d := r.diagnosisNow()
	if d == nil {
		return v
	}
	v.problems = problemCount{count: d.Count, complete: len(d.Notes) == 0} // each note names something that was not checked
	if len(d.Problems) > 0 {
		v.problems.worst = d.Problems[0].Level // the most severe problem comes first
	}
	return v
}
