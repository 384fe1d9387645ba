package console

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/admin/peek"
	"github.com/gracchus-mq/gracchus/console/search"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

const maxJobRows = 100

// jobsPage is what jobs_page.templ shows. The embedded peek.Result supplies Jobs, More, UnknownFacts, Keyless and Provisional.
type jobsPage struct {
	peek.Result
	Queue  string
	Topics []string
	Query  url.Values
	Next   string // the URL of the page that continues after the last job, or ""
	Notes  []string
}

var jobStateTitles = map[sharestatus.JobState]string{
	sharestatus.JobReady:          "Ready",
	sharestatus.JobUnacknowledged: "Unacknowledged",
	sharestatus.JobWaiting:        "Waiting",
	sharestatus.JobWaitingForKey:  "Waiting for its key",
	sharestatus.JobDead:           "Dead",
}

func (ms *messages) showJobs(r *request) error {
	p := jobsPage{Query: r.URL.Query()}
	p.Queue = p.Query.Get("id")
	query, err := parseJobsQuery(p.Query)
	if err != nil {
		return err
	}
	// Two steps follow, each with a time limit of its own: describing the queue, and reading its jobs.
	ctx, cancel := context.WithTimeout(r.Context(), stepTimeout)
	defer cancel()
	group, state, err := r.queue(ctx, p.Queue, queuePatience) // state describes the group's partitions
	if err != nil {
		return err
	}
	if state.Err != nil {
		return state.Err
	}
	ctx, cancel = context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	if ms.reading.Acquire(ctx) != nil {
		return errBusy
	}
	p.Result = peek.List(ctx, r.client, group, &state, query)
	ms.reading.Release()
	p.Topics = state.Topics()
	p.addNotes(state.Paused())
	if p.More {
		last := p.Jobs[len(p.Jobs)-1]
		p.Next = address("/jobs", p.Query,
			"topic", last.Topic, "partition", strconv.Itoa(int(last.Partition)), "offset", strconv.FormatInt(last.Offset+1, 10))
	}
	return r.show(page{title: "Jobs of " + p.Queue, content: p.html()})
}

func parseJobsQuery(values url.Values) (q peek.Query, err error) {
	const allPartitions = -1
	q = peek.Query{Topic: values.Get("topic"), Partition: allPartitions, Limit: maxJobRows}
	if key := values.Get("key"); key != "" {
		q.Key = []byte(key)
	}
	if s := sharestatus.JobState(values.Get("state")); slices.Contains(sharestatus.JobStates, s) {
		q.States = append(q.States, s)
	} else if s != "" {
		return q, errInput("%s is not the state of a job. Choose one from the list.", quote(string(s)))
	}
	partition, err := optionalNumber(values.Get("partition"), "a partition", 32)
	if err != nil {
		return q, err
	}
	if partition != nil {
		q.Partition = int32(*partition)
	}
	from, err := optionalNumber(values.Get("offset"), "an offset", 64)
	if from != nil {
		q.From = *from
	}
	return q, err
}

// optionalNumber reads a non-negative number that fits into a signed integer of this many bits. It returns nil for an empty
// field. The parameter what names the field in the error.
func optionalNumber(text, what string, bits int) (*int64, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil, nil
	}
	n, err := parseNumber(text)
	// With 32 bits, n>>31 is 0 only for the numbers from 0 to 2^31-1. It is negative for a negative n, and positive for a larger n.
	inRange := n>>(bits-1) == 0
	if err != nil || !inRange {
		return nil, errInput("%s is not %s. Enter a number from 0, or nothing.", quote(text), what)
	}
	return &n, nil
}

// addNotes adds notes for the user about what the list lacks, and about a paused queue.
func (p *jobsPage) addNotes(paused bool) {
	const mostUnknown = 3 // partitions whose jobs could not be read
	for _, fact := range p.UnknownFacts[:min(len(p.UnknownFacts), mostUnknown)] {
		p.Notes = append(p.Notes, "The list lacks "+fact.What+": "+explain(fact.Err)+".")
	}
	if n := len(p.UnknownFacts) - mostUnknown; n > 0 {
		p.Notes = append(p.Notes, "It also lacks "+counted(n, "other partition")+".")
	}
	for _, topic := range p.Keyless {
		p.Notes = append(p.Notes,
			"You may not read the topic "+quote(topic)+", so its jobs have no keys here, and ready ones may be transaction markers.")
	}
	if p.Provisional {
		p.Notes = append(p.Notes, "No worker has fetched from some partitions yet. share.auto.offset.reset will choose their first jobs.")
	}
	if paused {
		p.Notes = append(p.Notes, "The queue is paused.")
	}
}

// jobKey returns a job's key in the short form for a row of the list.
func jobKey(j peek.Job) contents { return summary(search.Content{Bytes: j.Key, Size: j.KeySize}) }
