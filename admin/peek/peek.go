// Package peek lists the unfinished jobs of a queue. Listing a job does not count as a delivery. The package is a Kafka client. Its
// API is not stable.
//
// The leaders report offsets and states. The keys come from ordinary fetches, so only a user who may read the topic sees them.
//
// Package share defines the words of queues, such as "ordered". The "worst" keys are those with the most waiting jobs.
package peek

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// Query chooses jobs.
type Query struct {
	Topic     string                 // "" means all
	Partition int32                  // a negative number means all
	States    []sharestatus.JobState // nil means all
	Key       []byte                 // nil means all
	From      int64                  // the first offset in each partition
	Limit     int                    // the largest number of jobs in the result
}

// Covers reports whether the query covers a partition.
func (q *Query) Covers(p diagnose.QueuePartition) bool {
	return (q.Topic == "" || q.Topic == p.Topic) && (q.Partition < 0 || q.Partition == p.Partition)
}

// The values of Job.KeySize that are no size.
const (
	NoKey      = -1
	UnknownKey = -2
)

// MaxKeyBytes is how much of its key a Job has.
const MaxKeyBytes = 256

// Job is a record that a queue has not finished.
type Job struct {
	Topic     string
	Partition int32
	sharestatus.Job
	Holder  admin.GroupMember // the member that has the job, if it is delivered but not acknowledged
	Key     []byte            // at most MaxKeyBytes
	KeySize int               // of the whole key, or NoKey or UnknownKey
	// Behind is the number of jobs that wait for this one. Only the jobs of Result.Keys have it.
	Behind int64
}

// Result is what a queue has.
type Result struct {
	Jobs []Job // by topic, partition and offset
	More bool  // further jobs match the query
	// Keys has the worst keys of an ordered queue, the worst first. Each key is represented by its first job.
	Keys []Job
	// Provisional says that some partitions have no start offset yet. Their jobs are those that a first fetch would get now.
	Provisional bool
	// Keyless has the topics that the user may not read. Their jobs have unknown keys.
	Keyless []string
	// UnknownFacts has the partitions whose jobs are missing from Jobs, in whole or in part, with the reasons.
	UnknownFacts []diagnose.UnknownFact
}

// lister is the state of one call of List. Its methods fill the embedded Result.
type lister struct {
	Result
	client    *kgo.Client
	group     admin.Group
	query     Query
	ordered   bool
	keyReader keyReader
}

// List returns the jobs of a queue that [admin.Queues] has described. When ctx ends, it returns what it has found.
func List(ctx context.Context, client *kgo.Client, g admin.Group, queue *diagnose.Queue, q Query) Result {
	l := lister{
		client:    client,
		group:     g,
		query:     q,
		ordered:   strings.EqualFold(strings.TrimSpace(queue.Settings[groupconfig.Order]), "key"),
		keyReader: keyReader{client: client, wanted: q.Key, committed: queue.Settings[groupconfig.IsolationLevel] == "read_committed"},
	}
	for _, p := range queue.Partitions {
		if !q.Covers(p) {
			continue
		}
		// l.More means that the limit is reached. Only an ordered queue then needs the remaining partitions, for its worst keys.
		if l.More && !l.ordered {
			continue
		}
		next, err := l.partition(ctx, p)
		if err == nil {
			continue
		}
		what := fmt.Sprintf("the jobs of %s-%d", p.Topic, p.Partition)
		if next > q.From {
			what += fmt.Sprintf(" from offset %d on", next)
		}
		if ctx.Err() != nil {
			l.UnknownFacts = append(l.UnknownFacts, diagnose.UnknownFact{What: what + ", and those of later partitions", Err: err})
			break
		}
		l.UnknownFacts = append(l.UnknownFacts, diagnose.UnknownFact{What: what, Err: err})
	}
	return l.Result
}

// partition adds the jobs of one partition, which it requests page by page. After an error, next is the first offset whose job
// may be missing.
func (l *lister) partition(ctx context.Context, p diagnose.QueuePartition) (next int64, err error) {
	q := sharestatus.JobsQuery{Topic: p.Topic, Partition: p.Partition, From: l.query.From, States: l.query.States}
	q.Keys = l.ordered // also ask for the worst keys
	q.Limit = l.firstPageSize()
	for {
		found, err := admin.AskJobs(ctx, l.client, p.Leader, l.group.Name, &q)
		if err != nil {
			return q.From, err
		}
		l.Provisional = l.Provisional || found.Provisional
		worstKeys := found.Keys
		if err := l.addWorstKeys(ctx, p, worstKeys); err != nil {
			return q.From, err
		}
		if err := l.addJobs(ctx, p, found.Jobs); err != nil {
			return q.From, err
		}
		isLastPage := len(found.Jobs) < q.Limit
		if l.More || isLastPage {
			return q.From, nil
		}
		q.From = found.Jobs[len(found.Jobs)-1].Offset + 1
		q.Limit = sharestatus.MaxJobs
		q.Keys = false // the first page has brought the worst keys
	}
}

// firstPageSize returns how many jobs the first request for a partition asks for.
func (l *lister) firstPageSize() int {
	switch {
	case l.More: // an earlier partition has filled the result, so ask only for the worst keys
		return 0
	case l.query.Key != nil: // many of the returned jobs may be filtered out, so ask for a full page
		return sharestatus.MaxJobs
	default: // one job more than is needed shows whether to set More
		return min(l.query.Limit-len(l.Jobs)+1, sharestatus.MaxJobs)
	}
}

func (l *lister) newJob(p diagnose.QueuePartition, j sharestatus.Job) Job {
	return Job{Topic: p.Topic, Partition: p.Partition, Job: j, Holder: l.group.Member(j.Member), KeySize: UnknownKey}
}

// addJobs reads the keys of one page of jobs, and adds the matching jobs up to the limit.
func (l *lister) addJobs(ctx context.Context, p diagnose.QueuePartition, found []sharestatus.Job) error {
	var jobs []Job
	for _, j := range found {
		jobs = append(jobs, l.newJob(p, j))
	}
	jobs, err := l.fetchKeys(ctx, jobs)
	room := l.query.Limit - len(l.Jobs)
	l.More = l.More || len(jobs) > room
	l.Jobs = append(l.Jobs, jobs[:min(len(jobs), room)]...)
	return err
}

// addWorstKeys keeps the worst keys of all partitions so far.
func (l *lister) addWorstKeys(ctx context.Context, p diagnose.QueuePartition, found []sharestatus.BlockingKey) error {
	var jobs []Job
	for _, k := range found {
		// Reading a key costs a fetch, so take only the keys that can get into l.Keys, whose last entry has the fewest waiting jobs.
		if len(l.Keys) < sharestatus.MaxBlockingKeys || k.Waiting > l.Keys[len(l.Keys)-1].Behind {
			job := l.newJob(p, k.First)
			job.Behind = k.Waiting
			jobs = append(jobs, job)
		}
	}
	slices.SortFunc(jobs, func(a, b Job) int { return cmp.Compare(a.Offset, b.Offset) }) // as fetchKeys requires
	jobs, err := l.fetchKeys(ctx, jobs)
	l.Keys = append(l.Keys, jobs...)
	slices.SortStableFunc(l.Keys, func(a, b Job) int { return cmp.Compare(b.Behind, a.Behind) })
	l.Keys = l.Keys[:min(len(l.Keys), sharestatus.MaxBlockingKeys)]
	return err
}

// fetchKeys returns the jobs with their keys. The jobs must be of one partition, and sorted by offset. It drops those whose key does
// not match the query, and offsets such as transaction markers, which are no jobs. If the user is not allowed to read the topic, it
// returns the jobs without keys, or an error if the query names a key.
func (l *lister) fetchKeys(ctx context.Context, jobs []Job) ([]Job, error) {
	if len(jobs) == 0 || slices.Contains(l.Keyless, jobs[0].Topic) {
		return jobs, nil
	}
	kept, err := l.keyReader.read(ctx, jobs)
	if errors.Is(err, kerr.TopicAuthorizationFailed) && l.query.Key == nil {
		l.Keyless = append(l.Keyless, jobs[0].Topic)
		return jobs, nil
	}
	return kept, err
}
