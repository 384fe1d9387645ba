package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

const (
	beforeTime   = "Before a time"
	beforeOffset = "Before an offset"
	allRecords   = "All records"
)

func deleteRecords(r *request) (*dialog, error) {
	d, topic, err := topicDialog(r, "Delete records of")
	if err != nil {
		return nil, err
	}
	d.Lead = "This deletes the oldest records. The topic stays, and new records continue its offsets."
	d.Fields = []field{
		{Name: "which", Label: "Delete", Options: []string{beforeTime, beforeOffset, allRecords}},
		{Name: "value", Label: "Time or offset", Help: "A time in UTC, such as 2026-12-31 23:59, or an age, such as 7d."},
		{Name: "partition", Label: "Partition", Type: "number", Help: "Leave it empty for all."},
	}
	d.plan = func() (*plan, error) {
		trim, err := parseTrim(r, topic.Name)
		if err != nil {
			return nil, err
		}
		return planTrim(r, trim)
	}
	return d, nil
}

// parseTrim reads the form. A trim says which of the oldest records of a topic are to be deleted.
func parseTrim(r *request, topic string) (*admin.Trim, error) {
	trim := &admin.Trim{Topic: topic}
	if given := r.field("partition"); given != "" {
		n, err := strconv.ParseInt(given, 10, 32)
		if err != nil {
			return nil, errForm("%s is not a partition. Enter its number, or nothing for all.", quote(given))
		}
		trim.Partitions = []int32{int32(n)}
	}
	which := r.field("which")
	value := r.field("value")
	switch {
	case which == beforeOffset:
		offset, err := parseNumber(value)
		if err != nil || offset < 0 {
			return nil, errForm("%s is not an offset. Offsets are whole numbers from 0 on.", quote(value))
		}
		trim.Offset = &offset
	case which == beforeTime:
		now := time.Now()
		at, err := timetext.ParseTimeOrAgo(value, now)
		if err != nil || timetext.IsFuture(at, now) {
			return nil, errForm("%s is not a time in the past. Write it like 2026-12-31 23:59, which is UTC, or like 7d.", quote(value))
		}
		trim.At = &at
	case which != allRecords || value != "": // an unknown choice, or "All records" together with a time or an offset
		return nil, errForm("Choose what to delete. %s takes no time and no offset.", quote(allRecords))
	}
	return trim, nil
}

func planTrim(r *request, trim *admin.Trim) (*plan, error) {
	partitions, err := trim.Plan(r.Context(), r.client)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, errForm("A partition ends before this offset. Choose one partition, a lower offset, or %s.", quote(allRecords))
	} else if err != nil {
		return nil, err
	}
	if err := trim.CheckRules(r.Context()); err != nil {
		return nil, problem{status: http.StatusConflict, text: err.Error()}
	}
	total := trimmedRecords(partitions)
	if total == 0 {
		return nil, errForm("There are no such records.")
	}
	p := &plan{
		Text:     "This deletes " + counted(total, "record") + ". That cannot be undone. Records that arrive after this preview stay.",
		Sheet:    newSheet("Partition", "First offset now", "New first offset", "Records deleted", "Records kept"),
		Button:   "Delete " + counted(total, "record"),
		Warnings: asWarnings(admin.TrimWarnings(r.Context(), r.client, trim.Topic, partitions)),
	}
	p.confirmByTyping(trim.Topic)
	var starts []string // the new start offsets, for the line in the broker's log
	for _, one := range partitions {
		p.Sheet.add(formatCount(one.Partition), formatCount(one.StartOffset), formatCount(one.NewStartOffset), formatCount(one.Records),
			formatCount(one.EndOffset-one.NewStartOffset))
		if one.Records > 0 && len(starts) < maxSheetRows {
			starts = append(starts, fmt.Sprintf("%d:%d", one.Partition, one.NewStartOffset))
		}
	}
	p.details = []any{"records", total, "before", strings.Join(starts, ",")}
	p.done = outcome{
		Title: "The records are deleted",
		Text:  "The console has deleted " + counted(total, "record") + " of the topic " + quote(trim.Topic) + ".",
	}
	p.do = func(r *request) error {
		// If the preview has shown no warning, make sure that there is still none.
		if len(p.Warnings) == 0 && len(admin.TrimWarnings(r.Context(), r.client, trim.Topic, partitions)) > 0 {
			return errTopicGained("a queue or a group that needs these records")
		}
		return executeTrim(r, trim, partitions)
	}
	return p, nil
}

// executeTrim deletes the records. If only some partitions fail, its error says how many records are gone.
func executeTrim(r *request, trim *admin.Trim, partitions []admin.TrimmedPartition) error {
	results := slices.Clone(partitions) // Execute sets Trimmed in each partition that succeeds
	failed := trim.Execute(r.Context(), r.admin, results)
	if len(failed) == 0 {
		return nil
	}
	deletedSome := slices.ContainsFunc(results, func(p admin.TrimmedPartition) bool { return p.Trimmed && p.Records > 0 })
	if !deletedSome {
		return failed[0]
	}
	deleted := trimmedRecords(slices.DeleteFunc(results, func(p admin.TrimmedPartition) bool { return !p.Trimmed }))
	return problem{
		status: http.StatusBadGateway,
		text: "The console has deleted " + counted(deleted, "record") + ", but " + counted(len(failed), "partition") +
			" failed: " + explainRefusal(failed[0]) + ". A leader may have changed, so try again.",
	}
}

func trimmedRecords(partitions []admin.TrimmedPartition) (total int64) {
	for _, p := range partitions {
		total += p.Records
	}
	return total
}
