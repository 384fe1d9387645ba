package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
)

// newOffsets returns the offsets for all wanted partitions, or why the group cannot get them.
func (g resettable) newOffsets(r *request, wanted kadm.TopicsSet, target offsetreset.Target) ([]offsetreset.Offset, error) {
	if err := offsetreset.CheckIdle(g.Group); err != nil {
		return nil, problem{status: http.StatusConflict, text: "Nothing has changed. " + sentence(err.Error())}
	}
	// Check this first, because the coordinator would commit the offsets of the other topics, and leave the group half reset.
	if topic := offsetreset.UnreadableTopic(r.Context(), r.admin, wanted.Topics()); topic != "" {
		return nil, r.denied("READ on the topic " + quote(topic))
	}
	offsets, failures, err := offsetreset.Plan(r.Context(), r.client, g.offsets, wanted, target)
	if admin.IsDenial(err) {
		return nil, err
	}
	if err != nil {
		return nil, unchanged(err)
	}
	if len(failures) == 0 {
		return offsets, nil
	}
	first := failures[0]
	switch {
	case admin.IsDenial(first.Err):
		return nil, first.Err
	case errors.Is(first.Err, offsetreset.ErrNoPartition):
		return nil, errForm("The topic %s has no partition %d.", quote(first.Topic), first.Partition)
	case errors.Is(first.Err, kerr.UnknownTopicOrPartition), errors.Is(first.Err, kerr.InvalidTopicException):
		return nil, errForm("The topic %s does not exist.", quote(first.Topic))
	}
	return nil, problem{
		status: http.StatusBadGateway,
		text:   fmt.Sprintf("Nothing has changed. The offsets of the topic %s are unknown: %s.", quote(first.Topic), explain(first.Err)),
	}
}

// commitReset sets exactly the offsets of a preview. It fails if the group has committed other offsets since, or if a new offset
// is now beyond the end of its partition.
func commitReset(r *request, offsets []offsetreset.Offset) error {
	g, err := readResettable(r)
	if err != nil {
		return unchanged(err)
	}
	// Plan a reset of the same partitions to their ends, without carrying it out. That repeats the checks, and gives the current
	// offset and the end offset (as NewOffset) of each partition, in the same order.
	ends, err := g.newOffsets(r, offsetreset.Offsets(offsets).TopicsSet(), offsetreset.Target{Latest: true})
	if err != nil {
		return err
	}
	isStillValid := func(previewed, toEnd offsetreset.Offset) bool {
		return presentOffset(previewed) == presentOffset(toEnd) && previewed.NewOffset <= toEnd.NewOffset
	}
	if !slices.EqualFunc(offsets, ends, isStillValid) {
		return problem{
			status: http.StatusConflict,
			text:   "Nothing has changed, because the offsets have moved since the preview. Look at a new one.",
		}
	}
	failed, err := admin.SetGroupOffsets(r.Context(), r.admin, g.Group, offsetreset.Offsets(offsets))
	if len(failed) == 0 {
		return err
	}
	if err == nil {
		err = failed[0].Err
	}
	if len(failed) < len(offsets) {
		return problem{
			status: http.StatusBadGateway,
			text: fmt.Sprintf("%d of %d partitions were not reset: %s. A new preview shows what is left.",
				len(failed), len(offsets), explain(err)),
		}
	}
	return err // all partitions have failed
}

// presentOffset returns the group's offset before the reset, or unknown (-1) if it has none.
func presentOffset(o offsetreset.Offset) int64 {
	if o.Offset == nil {
		return unknown
	}
	return *o.Offset
}

// unchanged returns the problem for an error that has come before any change.
func unchanged(err error) problem {
	p := asProblem(err)
	p.text = "Nothing has changed. " + p.text
	return p
}
