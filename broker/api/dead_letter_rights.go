package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/share/state"
)

// deadLetterRights is the dynconfig.DeadLetterRights of a request's sender. The broker writes the letters without
// an ACL, so the author of the settings needs the rights to write them by hand.
type deadLetterRights struct {
	r      *server.Request
	view   *cluster.View
	shares *group.Shares
}

func (d deadLetterRights) CheckWrite(topic string) error {
	if !d.r.Authorize(acl.Write, acl.Topic, topic).Allows(0) {
		return apierror.New(kerr.TopicAuthorizationFailed, "Topic authorization failed: this change needs WRITE on the dead letter topic %s.", topic)
	}
	return nil
}

// CheckRead asks the share coordinators, because another broker may have the group. A group has a state in the
// first partition of each topic to which a member has subscribed.
func (d deadLetterRights) CheckRead(ctx context.Context, id string) error {
	s := d.view.Snapshot()
	if _, anyState := s.Topic(protocol.ShareGroupStateTopic); !anyState || !d.r.Restricted() {
		return nil
	}
	for unreadable := range slices.Chunk(unreadableTopics(d.r, s), 1000) {
		firsts := make([]group.ShareOffset, len(unreadable))
		for i, t := range unreadable {
			firsts[i] = group.ShareOffset{Topic: t.Name, TopicID: t.ID}
		}
		summaries, err := d.shares.Summaries(ctx, id, firsts)
		for i, summary := range summaries {
			if summary.Err != nil {
				err = summary.Err
			} else if summary.StateEpoch > 0 || summary.StartOffset != state.NoOffset {
				d.r.Audit(false, acl.Read, acl.Topic, firsts[i].Topic) // the sender may not be allowed to know the name
				return apierror.New(kerr.TopicAuthorizationFailed,
					"Topic authorization failed: dead letters have copies of records, so this change needs READ on all topics of the group.")
			}
		}
		if err != nil {
			return apierror.New(kerr.RequestTimedOut, "This change needs READ on the topics of the group, and a share coordinator does not tell them (%v). Try again later.", err)
		}
	}
	return nil
}
