package offsetreset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// FilePlan has the changes that give a group the offsets of a file.
type FilePlan struct {
	Set []Offset
	// Unset has the partitions in which the group is to have no offset. Their NewOffset and NewLag mean nothing.
	Unset    []Offset
	Warnings []string
}

// Plan is like the function [Plan], for a file from [File.For]. Its errors and warnings name the lines.
func (f *File) Plan(ctx context.Context, client *kgo.Client, g admin.Group, committed kadm.Offsets) (FilePlan, error) {
	var wanted kadm.TopicsSet
	var target Target
	entries := map[partition]Entry{}
	for _, e := range f.Entries {
		wanted.Add(e.Topic, e.Partition)
		entries[e.partition()] = e
		if e.Offset != nil {
			target.Each.Add(kadm.Offset{Topic: e.Topic, Partition: e.Partition, At: *e.Offset})
		}
	}
	offsets, failures, err := Plan(ctx, client, committed, wanted, target)
	if err != nil {
		return FilePlan{}, err
	}
	if len(failures) > 0 {
		return FilePlan{}, f.explain(failures[0])
	}
	// A queue can delete its offsets only for a whole topic. In the topics in staying it must keep them.
	var staying map[string]bool
	if g.IsQueue() {
		staying = topicsThatKeepOffsets(committed, entries)
	}
	var plan FilePlan
	var outside, kept []string
	for _, o := range offsets {
		e := entries[partition{topic: o.Topic, number: o.Partition}]
		switch {
		case e.Offset != nil:
			plan.Set = append(plan.Set, o)
			if o.NewOffset != *e.Offset {
				outside = append(outside, fmt.Sprintf("%d in line %d becomes %d", *e.Offset, e.Line, o.NewOffset))
			}
		case o.Offset != nil && staying[o.Topic]:
			kept = append(kept, fmt.Sprintf("%s:%d (line %d)", o.Topic, o.Partition, e.Line))
		default:
			plan.Unset = append(plan.Unset, o)
		}
	}
	if err := checkMayUnset(ctx, client, g, plan.Unset); err != nil {
		return FilePlan{}, fmt.Errorf("%s: %w", f.Name, err)
	}
	if len(outside) > 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("%s has offsets outside the log, which become its start or its end: %s",
			f.Name, text.List(outside, maxNames)))
	}
	if len(kept) > 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("a queue can forget only whole topics, so it keeps its present offset in %s; "+
			"set that with --topic", text.List(kept, maxNames)))
	}
	return plan, nil
}

// checkMayUnset returns an error if offsets are to be deleted, and the user lacks the right. The deletion comes after the other
// offsets are set, so its refusal would leave the group half reset.
func checkMayUnset(ctx context.Context, client *kgo.Client, g admin.Group, unset []Offset) error {
	if !slices.ContainsFunc(unset, func(o Offset) bool { return o.Offset != nil }) {
		return nil
	}
	// A request without topics deletes nothing. The broker checks the right first, whatever the type of the group.
	resp, err := (&kmsg.OffsetDeleteRequest{Group: g.Name}).RequestWith(ctx, client)
	if err != nil || resp.ErrorCode != kerr.GroupAuthorizationFailed.Code {
		return nil // the deletion itself reports other failures
	}
	return &explain.Error{Err: kerr.GroupAuthorizationFailed, Text: fmt.Sprintf("deleting the offsets that are null in the file needs the "+
		"right Delete on group %s; get that right, or give these entries a number", g.Name)}
}

// topicsThatKeepOffsets returns the topics in which a group still has an offset after the entries are applied.
func topicsThatKeepOffsets(committed kadm.Offsets, entries map[partition]Entry) map[string]bool {
	topics := map[string]bool{}
	for _, e := range entries {
		if e.Offset != nil {
			topics[e.Topic] = true
		}
	}
	committed.Each(func(o kadm.Offset) {
		if _, isInFile := entries[partition{topic: o.Topic, number: o.Partition}]; !isInFile && o.At >= 0 {
			topics[o.Topic] = true
		}
	})
	return topics
}

// explain words the failure of a partition or of a whole topic, with the first line that it concerns.
func (f *File) explain(failure admin.PartitionError) error {
	i := slices.IndexFunc(f.Entries, func(e Entry) bool {
		return e.Topic == failure.Topic && (failure.Partition < 0 || e.Partition == failure.Partition)
	})
	err := explain.For(failure.Err, "", "topic %s", failure.Topic)
	if errors.Is(failure.Err, ErrNoPartition) {
		missing := fmt.Sprintf("topic %s has no partition %d", failure.Topic, failure.Partition)
		err = &explain.Error{Text: missing, Err: kerr.UnknownTopicOrPartition}
	}
	if i < 0 { // a broker has named a topic that the request did not have
		return err
	}
	return fmt.Errorf("%s: %w", f.at(f.Entries[i].Line), err)
}

// Unset deletes the offsets that a group has in these partitions.
func Unset(ctx context.Context, client *kadm.Client, g admin.Group, partitions []Offset) error {
	var present kadm.TopicsSet
	for _, p := range partitions {
		if p.Offset != nil {
			present.Add(p.Topic, p.Partition)
		}
	}
	if len(present) == 0 {
		return nil
	}
	var results kadm.DeleteOffsetsResponses
	err := admin.AwaitCoordinator(ctx, func() (err error) {
		results, err = admin.DeleteGroupOffsets(ctx, client, g, present)
		return err
	})
	if err == nil {
		err = results.Error()
	}
	return explain.For(err, "", "group %s", g.Name)
}
