package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// maxResetRows is how many partitions a preview lists, and the log.
const maxResetRows = 1000

const resetNeeds = "READ on the group and on its topics"

// resetForm is the page that resets offsets: a form, and below it the preview.
type resetForm struct {
	Form                        actionForm
	Group                       string
	Queue                       bool
	Topics                      []string // for which the group has offsets
	Running                     string   // why the group cannot be reset now
	Topic, Partition, To, Value string

	Preview        string // the id of the plan; "" without a preview
	Rows           []resetRow
	Partitions     int64
	Skipped, Again int64 // records
}

type resetRow struct {
	Topic         string
	Partition     int32
	Now, New, Lag int64
}

// effect says what the new offset means for the group.
func (r resetRow) effect() string {
	switch {
	case r.Now < 0:
		return "Begins here"
	case r.New > r.Now:
		return "Skips " + formatCount(r.New-r.Now)
	case r.New < r.Now:
		return "Repeats " + formatCount(r.Now-r.New)
	}
	return "None"
}

// resetPlan is what a preview has shown. The console keeps it, because a form is too small for it.
type resetPlan struct {
	group   string
	offsets []offsetreset.Offset
}

// resettable is a group or a queue with its offsets.
type resettable struct {
	admin.Group
	offsets kadm.Offsets
}

// running says why the group cannot be reset now, or returns "".
func (g resettable) running() string {
	switch n := len(g.Members); {
	case n == 0:
		return ""
	case g.IsQueue():
		return "This queue has " + counted(n, "worker") + ". Stop all workers before you reset it."
	default:
		return "This group has " + counted(n, "member") + ". Stop all members first, because they would commit their own offsets."
	}
}

func (r *request) resettable(ctx context.Context, name string) (g resettable, err error) {
	g.Group = admin.DescribeGroup(ctx, r.client, name)
	switch {
	case g.Missing(), errors.Is(g.Err, kerr.CoordinatorNotAvailable):
		return g, problem{status: http.StatusNotFound, title: "There is no such group", text: "The group " + quote(name) + " does not exist, or has no coordinator at the moment."}
	case g.Err != nil:
		return g, g.Err
	}
	g.offsets, err = admin.GroupOffsets(ctx, r.admin, g.Group)
	return g, err
}

func (a *actions) showReset(r *request) error {
	g, err := r.resettable(r.Context(), r.URL.Query().Get("id"))
	if err != nil {
		return err
	}
	return a.resetPage(r, newResetForm(r, g), nil)
}

func newResetForm(r *request, g resettable) resetForm {
	return resetForm{
		Group: g.Name, Queue: g.IsQueue(), Topics: slices.Sorted(maps.Keys(g.offsets)), Running: g.running(),
		Topic: r.field("topic"), Partition: r.field("partition"), To: r.field("to"), Value: r.field("value"),
	}
}

func (a *actions) resetPage(r *request, f resetForm, failure error) error {
	if f.Queue {
		r.visitor.section = queuesSection
	}
	f.Form = a.newForm(r, failure)
	return r.showForm(f.Form, page{title: "Reset the offsets of " + f.Group, content: f.html()})
}

// postReset shows a preview, or sets the offsets of the preview that the form names.
func (a *actions) postReset(r *request) error {
	name := r.URL.Query().Get("id")
	var failure error
	if preview := r.field("preview"); preview != "" {
		if failure = a.perform(r, a.resetChange(r, name, preview)); failure == nil {
			return nil
		}
	}
	g, err := r.resettable(r.Context(), name)
	if err != nil {
		return cmp.Or(failure, err)
	}
	f := newResetForm(r, g)
	if failure == nil {
		failure = a.previewReset(r, g, &f)
	}
	return a.resetPage(r, f, failure)
}

func (a *actions) previewReset(r *request, g resettable, f *resetForm) error {
	wanted, wantedErr := f.wanted(g)
	target, targetErr := f.target()
	if err := cmp.Or(wantedErr, targetErr); err != nil {
		return err
	}
	plan, err := r.planReset(r.Context(), g, wanted, target)
	if err != nil {
		return err
	}
	f.Preview, f.Partitions = rand.Text(), int64(len(plan))
	a.previews.add(f.Preview, r.session, &resetPlan{g.Name, plan})
	for _, o := range plan {
		row := resetRow{Topic: o.Topic, Partition: o.Partition, Now: presentOffset(o), New: o.NewOffset, Lag: o.NewLag}
		if row.Now >= 0 {
			f.Skipped += max(row.New-row.Now, 0)
			f.Again += max(row.Now-row.New, 0)
		}
		if len(f.Rows) < maxResetRows {
			f.Rows = append(f.Rows, row)
		}
	}
	return nil
}

func presentOffset(o offsetreset.Offset) int64 {
	if o.Offset == nil {
		return unknown
	}
	return *o.Offset
}

// wanted returns the partitions that the form names.
func (f *resetForm) wanted(g resettable) (kadm.TopicsSet, error) {
	switch partition, err := strconv.ParseUint(f.Partition, 10, 31); {
	case f.Topic == "" && f.Partition != "":
		return nil, errForm("Enter the topic of this partition.")
	case f.Topic == "" && len(g.offsets) == 0:
		return nil, errForm("This group has no offsets yet. Enter a topic.")
	case f.Topic == "":
		return g.offsets.TopicsSet(), nil
	case f.Partition == "":
		return kadm.TopicsSet{f.Topic: {}}, nil
	case err != nil:
		return nil, errForm("%s is not a partition.", quote(f.Partition))
	default:
		return kadm.TopicsSet{f.Topic: {int32(partition): {}}}, nil
	}
}

func (f *resetForm) target() (offsetreset.Target, error) {
	n, notNumber := parseNumber(f.Value)
	switch f.To {
	case "earliest", "latest":
		if f.Value != "" {
			return offsetreset.Target{}, errForm("The beginning and the end take no value. Remove %s, or choose what it means.", quote(f.Value))
		}
		return offsetreset.Target{Earliest: f.To == "earliest", Latest: f.To == "latest"}, nil
	case "time":
		at, err := parseTime(f.Value)
		if err == nil && timetext.IsFuture(at, time.Now()) {
			err = errForm("%s is in the future, so the group would skip all records. Times without a zone are in UTC. To skip all, choose the end.", quote(f.Value))
		}
		return offsetreset.Target{At: &at}, err
	case "offset":
		if notNumber != nil || n < 0 {
			return offsetreset.Target{}, errForm("%s is not an offset.", quote(f.Value))
		}
		return offsetreset.Target{Offset: &n}, nil
	case "shift":
		if notNumber != nil {
			return offsetreset.Target{}, errForm("%s is not a number of records. Write 100 to go forward, or -100 to go back.", quote(f.Value))
		}
		return offsetreset.Target{Shift: &n}, nil
	}
	return offsetreset.Target{}, errForm("Choose where the group shall go on.")
}

// planReset returns a plan for all wanted partitions, or an error.
func (r *request) planReset(ctx context.Context, g resettable, wanted kadm.TopicsSet, target offsetreset.Target) ([]offsetreset.Offset, error) {
	// A coordinator commits the topics that the user may read, and refuses the others. That would be half a reset.
	topics, err := r.admin.ListTopics(kadm.WithAuthorizedOps(ctx), wanted.Topics()...)
	if forbidden(err) {
		return nil, r.denied(resetNeeds)
	}
	for _, t := range topics.Sorted() {
		switch {
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition), errors.Is(t.Err, kerr.InvalidTopicException):
			return nil, errForm("The topic %s does not exist.", quote(t.Topic))
		case t.Err == nil && !slices.Contains(t.AuthorizedOperations, kadm.OpRead):
			return nil, r.denied("READ on the topic " + quote(t.Topic))
		}
	}
	var plan []offsetreset.Offset
	var failures []admin.PartitionError
	if err == nil {
		plan, failures, err = offsetreset.Plan(ctx, r.admin, g.offsets, wanted, target)
	}
	switch {
	case err != nil:
		return nil, unchanged(err)
	case len(failures) == 0:
		return plan, nil
	case errors.Is(failures[0].Err, offsetreset.ErrNoPartition):
		return nil, errForm("The topic %s has no partition %d.", quote(failures[0].Topic), failures[0].Partition)
	}
	return nil, problem{status: http.StatusBadGateway, text: fmt.Sprintf("Nothing has changed. The offsets of the topic %s are unknown: %s.", quote(failures[0].Topic), explain(failures[0].Err))}
}

// unchanged explains an error from before the first change.
func unchanged(err error) problem {
	p := asProblem(err)
	p.text = "Nothing has changed. " + p.text
	return p
}

// resetChange sets exactly the offsets of a preview.
func (a *actions) resetChange(r *request, name, preview string) *change {
	ch := &change{action: "reset-offsets", needs: resetNeeds, details: []any{"group", name}}
	ch.do = func(r *request) (outcome, error) {
		ctx := r.Context()
		plan, found := a.previews.get(preview, r.session)
		if !found || plan.group != name {
			return outcome{}, errForm("Nothing has changed, because the preview is too old. Look at a new one.")
		}
		ch.details = append(ch.details, "partitions", len(plan.offsets), "offsets", plan.String())
		g, err := r.resettable(ctx, name)
		if err != nil {
			return outcome{}, unchanged(err)
		}
		if err := plan.check(ctx, r, g); err != nil {
			return outcome{}, err
		}
		if err := plan.commit(ctx, r.admin, g); err != nil {
			return outcome{}, err
		}
		a.previews.remove(preview)
		done := outcome{Title: "The offsets are reset", section: groupsSection, Links: []view{{Title: "Show the group", Address: address("/group", nil, "id", name)}}}
		if g.IsQueue() {
			done.section, done.Links = queuesSection, []view{{Title: "Show the queue", Address: address("/queue", nil, "id", name)}}
		}
		done.Text = quote(name) + " has new offsets in " + counted(len(plan.offsets), "partition") + ". The log of the broker has the old ones."
		return done, nil
	}
	return ch
}

// check returns an error if the group or its topics have changed so that the preview is not true any more.
func (p *resetPlan) check(ctx context.Context, r *request, g resettable) error {
	if why := g.running(); why != "" {
		return problem{status: http.StatusConflict, text: "Nothing has changed. " + why}
	}
	ends, err := r.planReset(ctx, g, offsetreset.Offsets(p.offsets).TopicsSet(), offsetreset.Target{Latest: true})
	if err != nil {
		return err
	}
	if !slices.EqualFunc(p.offsets, ends, func(seen, end offsetreset.Offset) bool {
		return presentOffset(seen) == presentOffset(end) && seen.NewOffset <= end.NewOffset
	}) {
		return problem{status: http.StatusConflict, text: "Nothing has changed, because the offsets have moved since the preview. Look at a new one."}
	}
	return nil
}

func (p *resetPlan) commit(ctx context.Context, client *kadm.Client, g resettable) error {
	failed, err := admin.SetGroupOffsets(ctx, client, g.Group, offsetreset.Offsets(p.offsets))
	if len(failed) == 0 {
		return err
	}
	err = cmp.Or(err, failed[0].Err)
	if len(failed) < len(p.offsets) {
		return problem{status: http.StatusBadGateway, text: fmt.Sprintf("%d of %d partitions were not reset: %s. A new preview shows what is left.", len(failed), len(p.offsets), explain(err))}
	}
	return err
}

// String lists the old and the new offsets for the log, so that a reset can be undone.
func (p *resetPlan) String() string {
	var all []string
	for _, o := range p.offsets[:min(len(p.offsets), maxResetRows)] {
		all = append(all, fmt.Sprintf("%s:%d from %d to %d", o.Topic, o.Partition, presentOffset(o), o.NewOffset))
	}
	return strings.Join(all, ", ")
}
