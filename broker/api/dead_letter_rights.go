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

// deadLetterRights checks the rights of a request's sender when it changes the dead letter settings of a share group. It
// implements dynconfig.DeadLetterRights. The broker writes dead letters without checking ACLs. The sender therefore needs the
// rights that it would need to write them itself.
type deadLetterRights struct {
	r      *server.Request
	view   *cluster.View
	shares *group.Shares
}

// CheckWrite returns an error unless the sender may write to the dead letter topic.
func (d deadLetterRights) CheckWrite(topic string) error {
	if !authorizeOne(d.r, acl.Write, acl.Topic, topic) {
		return apierror.New(kerr.TopicAuthorizationFailed,
			"Topic authorization failed: this change needs WRITE on the dead letter topic %s.", topic)
	}
	return nil
}

// CheckRead returns an error if the group consumes a topic that the sender may not read.
//
// id names the group. Another broker may coordinate it, so its topics are not known here. But the share coordinators have a
// state for each partition of the topics to which the group has subscribed. CheckRead therefore takes each topic that the sender
// is not allowed to read, and asks whether the group has a state for partition 0 of that topic.
func (d deadLetterRights) CheckRead(ctx context.Context, id string) error {
	s := d.view.Snapshot()
	if _, exists := s.Topic(protocol.ShareGroupStateTopic); !exists {
		return nil // no share group has consumed anything
	}
	if !d.r.Restricted() {
		return nil
	}
	const topicsPerQuery = 1000
	for unreadable := range slices.Chunk(unreadableTopics(d.r, s), topicsPerQuery) {
		firsts := make([]group.ShareOffset, len(unreadable))
		for i, t := range unreadable {
			firsts[i] = group.ShareOffset{Topic: t.Name, TopicID: t.ID}
		}
		summaries, err := d.shares.Summaries(ctx, id, firsts)
		for i, summary := range summaries {
			hasState := summary.StateEpoch > 0 || summary.StartOffset != state.NoOffset
			if summary.Err != nil {
				err = summary.Err // go on, because another topic may give a definite refusal
			} else if hasState {
				// Only the audit log names the topic, because the sender may not be allowed to know it.
				const allowed = false
				d.r.Audit(allowed, acl.Read, acl.Topic, firsts[i].Topic)
				return apierror.New(kerr.TopicAuthorizationFailed,
					"Topic authorization failed: dead letters have copies of records, so this change needs READ on all topics of the group.")
			}
		}
		if err != nil { // without an answer the change is refused, with an error that clients retry
			return apierror.New(kerr.RequestTimedOut,
				"This change needs READ on the topics of the group, and a share coordinator does not tell them (%v). Try again later.", err)
		}
	}
	return nil
}
