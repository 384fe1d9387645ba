package storage

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file keeps the progress of the scrubber's jobs.

const (
	maxScrubRequests = 1000           // of one directory; ended ones make room for new ones
	requestMemory    = 24 * time.Hour // how long an ended request is shown
)

// scrubJob is a job with its progress. The mutex of its scrubJobs guards it.
type scrubJob struct {
	replicastatus.Scrub
	// The job has checked all logs before Log, and that one up to Offset.
	Log    scrubTarget `json:"log,omitzero"`
	Offset int64       `json:"offset,omitempty"`
}

// savedJobs is the part of the scrubFile that has the jobs.
type savedJobs struct {
	FirstPass time.Time   `json:"firstPass,omitzero"` // when it began
	Pass      *scrubJob   `json:"pass,omitempty"`     // the running or the last one
	Requests  []*scrubJob `json:"requests,omitempty"` // the oldest first
	// These are the times of the last pass that has checked all logs.
	CompleteBegan time.Time `json:"completeBegan,omitzero"`
	CompleteEnded time.Time `json:"completeEnded,omitzero"`
}

// scrubJobs has the jobs of one log directory. Any goroutine may use it.
type scrubJobs struct {
	mu           sync.Mutex // never held while the disk or a log is used
	saved        savedJobs
	unsavedSteps bool // a job has advanced since the last snapshot
}

// restore takes the jobs from before the broker's start.
func (j *scrubJobs) restore(saved savedJobs) {
	saved.Requests = slices.DeleteFunc(saved.Requests, func(r *scrubJob) bool { return r == nil || r.Topic == "" })
	j.mu.Lock()
	defer j.mu.Unlock()
	j.saved = saved
}

func (j *scrubJobs) snapshot() savedJobs {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.unsavedSteps = false
	j.expireRequests()
	clone := func(job *scrubJob) *scrubJob { return new(*job) }
	saved := j.saved
	if saved.Pass != nil {
		saved.Pass = clone(saved.Pass)
	}
	saved.Requests = nil
	for _, r := range j.saved.Requests {
		saved.Requests = append(saved.Requests, clone(r))
	}
	return saved
}

func (j *scrubJobs) hasUnsavedSteps() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.unsavedSteps
}

// expireRequests needs j.mu.
func (j *scrubJobs) expireRequests() {
	j.saved.Requests = slices.DeleteFunc(j.saved.Requests, func(r *scrubJob) bool {
		return !r.Runs() && time.Since(r.Ended).Abs() > requestMemory
	})
}

// request adds a request. It replaces one for the same topic, because that one may have passed the place of new damage.
func (j *scrubJobs) request(scrub replicastatus.Scrub) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := &j.saved
	s.Requests = slices.DeleteFunc(s.Requests, func(r *scrubJob) bool { return r.Topic == scrub.Topic })
	if len(s.Requests) >= maxScrubRequests {
		ended := slices.IndexFunc(s.Requests, func(r *scrubJob) bool { return !r.Runs() })
		if ended < 0 {
			return fmt.Errorf("%d topics wait for the scrubber already", len(s.Requests))
		}
		s.Requests = slices.Delete(s.Requests, ended, ended+1)
	}
	s.Requests = append(s.Requests, &scrubJob{Scrub: scrub})
	return nil
}

func (j *scrubJobs) forgetRequest(topic string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.saved.Requests = slices.DeleteFunc(j.saved.Requests, func(r *scrubJob) bool { return r.Topic == topic })
}

// requests returns the running and the recent requests.
func (j *scrubJobs) requests() (all []replicastatus.Scrub) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.expireRequests()
	for _, r := range j.saved.Requests {
		all = append(all, r.Scrub)
	}
	return all
}

// runningRequest returns the oldest request that has not ended, or nil.
func (j *scrubJobs) runningRequest() *scrubJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range j.saved.Requests {
		if r.Runs() {
			return r
		}
	}
	return nil
}

// runningPass returns the pass if it runs. Otherwise it returns how long it is until the next one is due.
func (j *scrubJobs) runningPass(period time.Duration) (pass *scrubJob, untilDue time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	pass = j.saved.Pass
	if pass == nil {
		return nil, 0
	}
	if pass.Runs() {
		return pass, 0
	}
	age := time.Since(pass.Began)
	if age < 0 { // the clock was set back, so the age is unknown
		return nil, 0
	}
	return nil, period - age
}

func (j *scrubJobs) beginPass(scrub replicastatus.Scrub) *scrubJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.saved.FirstPass.IsZero() {
		j.saved.FirstPass = scrub.Began
	}
	j.saved.Pass = &scrubJob{Scrub: scrub}
	return j.saved.Pass
}

func (j *scrubJobs) read(job *scrubJob) scrubJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	return *job
}

// advance stores the new state of a job. If a request has been replaced meanwhile, that has no effect.
func (j *scrubJobs) advance(job *scrubJob, state scrubJob) {
	j.mu.Lock()
	defer j.mu.Unlock()
	*job = state
	j.unsavedSteps = true
	if job == j.saved.Pass && !job.Runs() && job.Error == "" {
		j.saved.CompleteBegan = job.Began
		j.saved.CompleteEnded = job.Ended
	}
}

func (j *scrubJobs) completePassBegan() time.Time {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.saved.CompleteBegan
}

// passes returns the running or the last pass, and when the last complete one has ended. uncheckedSince is that time too, or the
// beginning of the first pass if none was complete. Each result is zero if there was no such pass.
func (j *scrubJobs) passes() (pass replicastatus.Scrub, checked, uncheckedSince time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.saved.Pass != nil {
		pass = j.saved.Pass.Scrub
	}
	if j.saved.CompleteEnded.IsZero() {
		return pass, time.Time{}, j.saved.FirstPass
	}
	return pass, j.saved.CompleteEnded, j.saved.CompleteEnded
}
