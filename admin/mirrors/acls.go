package mirrors

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// The controller copies the source's ACLs in its rounds. Only its report has the field Stored, with the settings of all mirrors
// from ZooKeeper.

// ACLCopy is the status of the copy of a source's ACLs. If several mirrors have the same source, only one of them copies the
// ACLs.
type ACLCopy struct {
	Mirror string // the name of the mirror that copies the ACLs, or ""
	mirrorstatus.ACLs

	PausedMirror string // the name of the mirror whose copy of the ACLs a switch has turned off, or ""
	switched     bool   // a topic of the source is promoted here, or is being promoted; set only if Mirror is ""
}

// aclMirrorOf returns the name of the mirror that copies the ACLs of the given mirror's source, or "" if none does.
func aclMirrorOf(mirror string, stored *mirrorstatus.Stored) string {
	sourceID := stored.Settings[mirrorconfig.Setting(mirror, mirrorconfig.ClusterID)]
	return mirrorconfig.ACLMirror(mirrorconfig.Parse(stored.Settings), sourceID)
}

// aclCopyOf returns the status of the ACL copy for a mirror's source. stored is from the controller's report, and reports are
// those of all brokers.
func aclCopyOf(mirror string, stored *mirrorstatus.Stored, reports []admin.Reported[mirrorstatus.Broker]) ACLCopy {
	aclMirror := aclMirrorOf(mirror, stored)
	if aclMirror == "" {
		return pausedCopyOf(mirror, stored)
	}
	for _, r := range reports {
		if r.Report.Stored == stored { // the same pointer, so this is the controller's report
			return ACLCopy{Mirror: aclMirror, ACLs: r.Report.Rounds[aclMirror].ACLs}
		}
	}
	return ACLCopy{Mirror: aclMirror}
}

// ACLProblems returns why the ACLs here may differ from the source's, although a mirror should copy them. It returns nothing
// while the controller cannot reach the source; NotCompared reports that.
func (m *Mirror) ACLProblems() (all Obstacles) {
	if !m.Compared {
		return nil
	}
	if a := m.ACLs; a.Mirror != "" && a.State != mirrorstatus.Following {
		all = append(all, Obstacle{
			Subject: "the ACLs",
			Reason:  cmp.Or(a.Reason, "mirror "+a.Mirror+" has not compared them yet"),
			Lasting: a.State.NeedsOperator(), // waiting will not help
		})
	}
	return all
}

// PreviewACLs returns what a mirror would change if it copied ACLs. It asks all brokers, because each can become the controller,
// and fails if one could not copy them. They all compare the same two clusters, so it returns only the last broker's preview.
func PreviewACLs(ctx context.Context, client *kgo.Client, name string) (preview mirrorstatus.ACLPreview, _ error) {
	reports, _, err := ask[mirrorstatus.ACLPreview](ctx, client, mirrorstatus.ACLsPrefix+name)
	for _, r := range reports {
		preview = r.Report
		if preview.Error != "" {
			r.Err = errors.New(preview.Error)
		}
		if r.Err != nil && err == nil { // keep the first error
			err = fmt.Errorf("broker %d cannot copy the ACLs: %w", r.Broker, r.Err)
		}
	}
	return preview, err
}

// EndACLs turns off the copy of the source's ACLs, even if another mirror of that source does the copying. It is one step of a
// Switch. EndACLs needs no broker but the controller.
//
// After EndACLs has returned, a new ACL of the source is not copied, and a new ACL of this cluster is not removed. That holds
// even for a round that is under way, because the controller reads the setting again before it applies changes.
func (s *Switch) EndACLs(ctx context.Context) error {
	return Poll(ctx, After(s.Patience), func() error {
		controller := toController{s.Client}
		const resource = "" // the request names no broker, so the one that receives it answers
		byResource := report.Ask[mirrorstatus.Broker](
			ctx, controller.Request, kmsg.ConfigResourceTypeBroker, mirrorstatus.ConfigName, resource)
		got := byResource[resource]
		hasSettings := got.Report.Stored != nil && got.Report.Stored.Error == ""
		if !hasSettings { // the request has failed, the broker is no longer the controller, or it cannot read the settings
			if got.Err != nil {
				return got.Err
			}
			return errNoController
		}
		if aclMirror := aclMirrorOf(s.Mirror, got.Report.Stored); aclMirror != "" {
			return pauseACLs(ctx, s.Client, aclMirror)
		}
		return nil
	})
}
