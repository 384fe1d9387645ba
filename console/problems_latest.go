package console

import (
	"context"
	"sync/atomic"
	"time"
)

// A diagnosis is the list of the cluster's problems, as far as one user can see them. The menu of every page shows their number.
// A diagnosis is too slow to run for each page, so a session keeps its latest one. Pages get it in one of three ways:
//
//   - diagnosisNow, for the menu, does not wait.
//   - diagnosisSoon, for the start page, waits briefly for a new one.
//   - awaitDiagnosis, for the page Problems, waits as long as the request allows.
//
// A cluster is "large" if one reading needs much of the memory budget, r.memory.

const (
	// reuseDiagnosisFor is the pause after a diagnosis. During it, not even the pages that list problems run a new one.
	reuseDiagnosisFor = 5 * time.Second
	// The "lifetime" of a diagnosis is how long the menu uses it without starting a new one. It is lifetimeFactor times the time
	// that the diagnosis took, which keeps the cost low in a large cluster, but at least minLifetime.
	minLifetime    = 30 * time.Second
	lifetimeFactor = 20
	// After this many lifetimes, a diagnosis is stale, and is no longer shown.
	lifetimesUntilStale = 4
	// startPageWait is how long the start page waits for a new diagnosis.
	startPageWait = time.Second
)

// diagnoses has the diagnosis of one session. The zero value is empty.
type diagnoses struct {
	runner     cached[*diagnosis]        // runs one diagnosis at a time, and reuses its result for at least reuseDiagnosisFor
	latest     atomic.Pointer[diagnosis] // the latest result, however old
	isOutdated atomic.Bool               // the user has changed something in the console since the latest diagnosis began
}

// forget makes the next page start a new diagnosis.
func (all *diagnoses) forget() {
	all.runner.forget()
	all.isOutdated.Store(true)
}

// latestUnlessStale returns the latest diagnosis, or nil if there is none or it is stale.
func (all *diagnoses) latestUnlessStale() *diagnosis {
	d := all.latest.Load()
	if d == nil || time.Since(d.Time) > lifetimesUntilStale*d.lifetime() {
		return nil
	}
	return d
}

// isDue reports whether the menu needs a new diagnosis.
func (all *diagnoses) isDue() bool {
	d := all.latest.Load()
	return d == nil || all.isOutdated.Load() || time.Since(d.Time) > d.lifetime()
}

func (d *diagnosis) lifetime() time.Duration { return max(minLifetime, lifetimeFactor*d.took) }

// diagnosisNow returns the user's latest diagnosis at once, or nil. If a new one is due, it starts that for later pages.
func (r *request) diagnosisNow() *diagnosis {
	if r.session.diagnosis.isDue() {
		const noWait = 0
		r.diagnoseInBackground(noWait)
	}
	return r.session.diagnosis.latestUnlessStale()
}

// diagnosisSoon is like diagnosisNow, but waits up to startPageWait for a new diagnosis.
// In a large cluster it does not wait, because a diagnosis is slow there.
func (r *request) diagnosisSoon() *diagnosis {
	if r.memory.isLarge() {
		return r.diagnosisNow()
	}
	r.diagnoseInBackground(startPageWait)
	return r.session.diagnosis.latestUnlessStale()
}

// diagnoseInBackground starts a diagnosis, and waits for it for at most maxWait. It does nothing unless r.memory has room for two
// readings, so that the diagnosis does not make a page wait for memory.
func (r *request) diagnoseInBackground(maxWait time.Duration) {
	const readings = 2 // this diagnosis, and another page
	if r.memory.Used()+readings*r.memory.needed() > r.memory.Size() {
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), maxWait)
	defer cancel()
	_, _ = r.awaitDiagnosis(ctx) // the callers take the result from the session
}

// awaitDiagnosis runs a diagnosis and waits for it, unless the latest one can still be reused. ctx limits only the wait: the
// diagnosis runs in another goroutine, even if ctx has ended already. That goroutine first waits for room in r.memory. Once the
// diagnosis has run, the session keeps it as its latest one, even if it has failed.
func (r *request) awaitDiagnosis(ctx context.Context) (*diagnosis, error) {
	all := &r.session.diagnosis
	// The diagnosis uses a copy of r, because the handler may change r or return meanwhile.
	detached := request{
		Request: r.WithContext(ctx),
		local:   r.local,
		memory:  r.memory,
		visitor: r.visitor,
		session: r.session,
		client:  r.client,
		admin:   r.admin,
	}
	return all.runner.getWithAdmission(ctx, r.memory.admit, reuseDiagnosisFor, func(backgroundCtx context.Context) (*diagnosis, error) {
		detached.Request = detached.WithContext(backgroundCtx)
		all.isOutdated.Store(false)
		begunAt := time.Now()
		d, err := readDiagnosis(backgroundCtx, &detached)
		if err != nil {
			d = &diagnosis{Notes: []string{"Nothing was checked: " + explain(err) + "."}}
		}
		d.Time = time.Now()
		d.took = time.Since(begunAt)
		all.latest.Store(d)
		return d, err
	})
}
