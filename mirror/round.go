package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

type roundResult struct {
	report            mirrorstatus.Round
	createdPartitions bool // the next round must raise their leader epochs
}

// round runs one comparison. On the controller's broker it copies ACLs and creates topics. On every broker it copies the offsets
// of the groups that the broker coordinates. Records are copied elsewhere.
//
// An ordinary round saves work: for example, it skips most topics that had no problem last time. A refresh is a round that an
// operator's command waits for. It skips nothing.
func (t *task) round(ctx context.Context, refresh bool) roundResult {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var r mirrorstatus.Round
	t.groups.beginRound(ctx, &r) // the work on groups that needs no source
	_, r.Controller = t.cfg.Controller.Active()
	metadata, sourceErr := t.sourceMetadata(ctx, r.Controller)
	mirror := t.cfg.Topics.Mirrors.All()[t.client.Mirror]
	if r.Controller && mirror != nil {
		t.acls.logMode(mirror)
	}
	var err error
	switch { // an error in the mirror's definition takes precedence over one from the source
	case mirror == nil:
		err = errUnknownMirror
	case mirror.Err != nil:
		err = mirror.Err
	default:
		err = sourceErr
	}
	if err != nil {
		r.Error = err.Error()
		return roundResult{report: r}
	}
	if r.Controller && mirror.ACLs { // ACLs come first, so that they protect new topics
		r.ACLs = t.acls.runRound(ctx, metadata, refresh)
	}
	created := false
	if r.Controller {
		created, err = t.topics.runRound(ctx, mirror, metadata, refresh, &r)
		r.Error = errorText(err)
	}
	copiesGroups := mirror.Groups != (mirrorconfig.Pattern{})
	postponesGroups := created && !refresh // after partitions were created, the next round follows at once
	if copiesGroups && !postponesGroups {
		r.GroupsError = errorText(t.groups.finishRound(ctx, mirror, metadata, &r))
	}
	return roundResult{report: r, createdPartitions: created}
}

// sourceMetadata requests the source's metadata. Only the controller's broker needs all topics. The other brokers copy only groups.
// They ask for __consumer_offsets, whose leaders show whether the source lists all groups.
func (t *task) sourceMetadata(ctx context.Context, isController bool) (*source.Metadata, error) {
	if isController {
		return t.client.Metadata(ctx, nil)
	}
	if time.Since(t.offsetsTopicDeniedAt) < deniedPause {
		return t.client.Metadata(ctx, []string{})
	}
	metadata, err := t.client.Metadata(ctx, []string{protocol.ConsumerOffsetsTopic})
	if err != nil {
		return nil, err
	}
	if source.StateOf(metadata.Topics[protocol.ConsumerOffsetsTopic].Err) == mirrorstatus.Denied {
		t.offsetsTopicDeniedAt = time.Now()
	}
	return metadata, nil
}

var errUnknownMirror = errors.New("the broker does not know the mirror")

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// logProblems logs the problems that the last round did not have.
func (t *task) logProblems(r *mirrorstatus.Round) {
	var limit loglimit.Limit // limits the log lines of this round
	present := map[string]bool{}
	warn := func(message, reason string, subject ...any) {
		if reason == "" {
			return
		}
		key := fmt.Sprint(message, subject)
		present[key] = true
		if !t.logged[key] && limit.Allow() {
			t.logger.Warn(message, append(subject, "err", reason)...)
		}
	}
	warn("cannot compare this cluster with the source", r.Error)
	warn("cannot copy the offsets of all groups", r.GroupsError)
	warn("cannot restore or release the copied offsets of all groups", r.RestoreError)
	warn("the ACLs do not follow the source", r.ACLs.Reason, "state", r.ACLs.State)
	for _, p := range r.Problems {
		warn("a topic of the source is not copied completely", p.Reason, "topic", p.Topic, "state", p.State)
	}
	for _, g := range r.Groups {
		warn("cannot copy the offsets or settings of a group", g.Error, "group", g.Name)
	}
	t.logged = present
}
