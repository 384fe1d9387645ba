package console

import (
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
)

// resettable is a group or a queue with its offsets.
type resettable struct {
	admin.Group
	offsets kadm.Offsets
}

func readResettable(r *request) (g resettable, err error) {
	name := r.URL.Query().Get("id")
	g.Group = admin.DescribeGroup(r.Context(), r.client, name)
	switch {
	case g.Missing(), errors.Is(g.Err, kerr.CoordinatorNotAvailable):
		return g, problem{
			status: http.StatusNotFound,
			title:  "There is no such group",
			text:   "The group " + quote(name) + " does not exist, or has no coordinator at the moment.",
		}
	case g.Err != nil:
		return g, g.Err
	}
	g.offsets, err = admin.GroupOffsets(r.Context(), r.admin, g.Group)
	return g, err
}

func resetOffsets(r *request) (*dialog, error) {
	g, err := readResettable(r)
	if err != nil {
		return nil, err
	}
	d := &dialog{
		Title:   "Reset the offsets of " + g.Name,
		Lead:    "Choose where to go on. Nothing changes until you confirm the preview.",
		Back:    link("Show the group", "/group", "id", g.Name),
		state:   strconv.FormatBool(g.IsQueue()),
		subject: []any{"group", g.Name},
		Fields: []field{
			{Name: "to", Label: "Go on from", Options: []string{"earliest", "latest", "time", "offset", "shift"}, Titles: map[string]string{
				"earliest": "The beginning", "latest": "The end", "time": "A time (UTC)", "offset": "An offset", "shift": "A shift, such as -100",
			}},
			{Name: "value", Label: "Time, offset or shift", Example: "2026-12-31 23:59"},
			{Name: "topic", Label: "Topic", Example: "All with offsets", Suggestions: slices.Sorted(maps.Keys(g.offsets))},
			{Name: "partition", Label: "Partition", Type: "number", Example: "All"},
		},
	}
	if g.IsQueue() {
		d.Back = link("Show the queue", "/queue", "id", g.Name)
		r.visitor.section = queuesSection
	}
	// A group with members cannot be reset. Say so above the empty form (GET). A submitted form gets the same text as its error.
	if err := offsetreset.CheckIdle(g.Group); err != nil && r.Method == http.MethodGet {
		d.Notes = []string{sentence(err.Error())}
	}
	d.plan = func() (*plan, error) { return g.plan(r) }
	return d, nil
}

func (g resettable) plan(r *request) (*plan, error) {
	wanted, err := g.parsePartitions(r.field("topic"), r.field("partition"))
	if err != nil {
		return nil, err
	}
	target, err := parseResetTarget(r.field("to"), r.field("value"))
	if err != nil {
		return nil, err
	}
	offsets, err := g.newOffsets(r, wanted, target)
	if err != nil {
		return nil, err
	}
	p := previewReset(offsets)
	if g.IsQueue() {
		p.Text += " The queue forgets what was acknowledged in these partitions."
	}
	p.confirmByTyping(g.Name)
	p.Warnings = asWarnings(offsetreset.Warnings(target, offsets, time.Now()))
	p.warnIfAny(offsetreset.StateWarning(g.Group)) // warns a streams group that its state stores are not reset
	p.done = outcome{
		Title: "The offsets are reset",
		Text:  quote(g.Name) + " has new offsets in " + counted(len(offsets), "partition") + ". The log of the broker has the old ones.",
	}
	p.do = func(r *request) error { return commitReset(r, offsets) }
	return p, nil
}

// previewReset returns the preview of a reset. plan.details, which goes to the broker's log, gets the old offsets, so that an
// operator can undo the reset.
func previewReset(offsets []offsetreset.Offset) *plan {
	p := &plan{
		Sheet:  newSheet("Topic", "Partition", "Now", "New", "New lag", "Effect"),
		Button: "Reset " + counted(len(offsets), "partition"),
	}
	var skipped, repeated int64
	var moves []string
	for _, o := range offsets {
		now := presentOffset(o)
		effect := "None"
		switch {
		case now < 0:
			effect = "Begins here"
		case o.NewOffset > now:
			effect = "Skips " + formatCount(o.NewOffset-now)
			skipped += o.NewOffset - now
		case o.NewOffset < now:
			effect = "Repeats " + formatCount(now-o.NewOffset)
			repeated += now - o.NewOffset
		}
		p.Sheet.add(o.Topic, formatCount(o.Partition), formatCount(now), formatCount(o.NewOffset), formatCount(o.NewLag), effect)
		if len(moves) < maxSheetRows {
			moves = append(moves, fmt.Sprintf("%s:%d from %d to %d", o.Topic, o.Partition, now, o.NewOffset))
		}
	}
	p.Text = "The new offsets replace the present ones. That skips " + counted(skipped, "record") +
		", and repeats " + counted(repeated, "record") + "."
	p.details = []any{"partitions", len(offsets), "offsets", strings.Join(moves, ", ")}
	return p
}

// parsePartitions returns the partitions that the form names.
func (g resettable) parsePartitions(topic, partition string) (kadm.TopicsSet, error) {
	switch {
	case topic == "" && partition != "":
		return nil, errForm("Enter the topic of this partition.")
	case topic == "" && len(g.offsets) == 0:
		return nil, errForm("This group has no offsets yet. Enter a topic.")
	case topic == "":
		return g.offsets.TopicsSet(), nil
	case partition == "":
		return kadm.TopicsSet{topic: {}}, nil // an empty set means all partitions
	}
	n, err := strconv.ParseUint(partition, 10, 31)
	if err != nil {
		return nil, errForm("%s is not a partition.", quote(partition))
	}
	return kadm.TopicsSet{topic: {int32(n): {}}}, nil
}

func parseResetTarget(to, value string) (offsetreset.Target, error) {
	n, numberErr := parseNumber(value)
	switch to {
	case "earliest", "latest":
		if value != "" {
			return offsetreset.Target{}, errForm("The beginning and the end take no value. Remove %s, or choose what it means.", quote(value))
		}
		return offsetreset.Target{Earliest: to == "earliest", Latest: to == "latest"}, nil
	case "time":
		at, err := parseTime(value)
		return offsetreset.Target{At: &at}, err
	case "offset":
		if numberErr != nil || n < 0 {
			return offsetreset.Target{}, errForm("%s is not an offset.", quote(value))
		}
		return offsetreset.Target{Offset: &n}, nil
	case "shift":
		if numberErr != nil {
			return offsetreset.Target{}, errForm("%s is not a number of records. Write 100 to go forward, or -100 to go back.", quote(value))
		}
		return offsetreset.Target{Shift: &n}, nil
	}
	return offsetreset.Target{}, errForm("Choose where the group shall go on.")
}
