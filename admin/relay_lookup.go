package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// These errors are for a topic that should be a relay topic, but is not. A message is "topic NAME" followed by the error's text.
// ErrLostRelay exists because a restore of the cluster from a backup can bring a topic back without its settings.
var (
	ErrNotRelay  = errors.New("is not a relay topic")
	ErrLostRelay = errors.New("is a relay topic that has lost its settings in a restore")
)

// CheckRelays returns an error for each topic of the query that is not among relays. relays and readErr are the results of
// [Relays] or [RelaySettings]. With readErr, the settings of some topics could not be read. It is then unknown whether the
// remaining topics are relay topics, so readErr is returned in place of ErrNotRelay.
func CheckRelays(ctx context.Context, q TopicQuery, relays []diagnose.RelayTopic, readErr error) error {
	var errs []error
	for _, t := range q.Metadata.Topics {
		name := text.OrEmpty(t.Topic)
		switch {
		case slices.ContainsFunc(relays, func(r diagnose.RelayTopic) bool { return r.Name == name }): // it is a relay topic
		case t.ErrorCode != 0 && len(t.Partitions) == 0: // for example, the topic does not exist
			errs = append(errs, explain.For(kerr.ErrorForCode(t.ErrorCode), "", "topic %s", name))
		case errors.Is(readErr, kerr.TopicAuthorizationFailed) && len(q.Metadata.Topics) == 1:
			// With only one topic, readErr must be about this one.
			return &explain.Error{
				Text: fmt.Sprintf("no ACL allows this user to read the settings of topic %s (DESCRIBE_CONFIGS)", name),
				Err:  readErr,
			}
		case readErr != nil: // the topic may be a relay topic whose settings could not be read; readErr is returned below
		default:
			err := CheckNotLostRelay(ctx, q.Client, name)
			if err == nil {
				err = fmt.Errorf("topic %s %w", name, ErrNotRelay)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, readErr)...)
}

// FindRelay returns the settings of a relay topic, without its partitions.
func FindRelay(ctx context.Context, client *kgo.Client, name string) (*diagnose.RelayTopic, error) {
	q, err := NewTopicQuery(ctx, client, name)
	if err != nil {
		return nil, err
	}
	relays, readErr := RelaySettings(ctx, q)
	err = CheckRelays(ctx, q, relays, readErr)
	switch {
	case err != nil:
		return nil, err
	case len(relays) == 0:
		return nil, explain.For(kerr.UnknownTopicOrPartition, "", "topic %s", name)
	case relays[0].Error != "": // the brokers do not support relay topics
		return nil, fmt.Errorf("topic %s: %s", name, relays[0].Error)
	}
	return &relays[0], nil
}

// CheckNotLostRelay returns an error that wraps ErrLostRelay, and says what to do, if a restore has lost the topic's relay
// settings.
func CheckNotLostRelay(ctx context.Context, cl kmsg.Requestor, topic string) error {
	restored := RestoredTopics(ctx, cl, topic)[topic]
	isLostRelay := restored.Waits(diagnose.LostRelay) // it waits for the operator to set it up again
	if !isLostRelay {
		return nil
	}
	return fmt.Errorf("topic %s %w, and passes nothing on; repeat gracchus relay create %[1]s with all routes and settings, "+
		"then run gracchus restore --confirm %[1]s", topic, ErrLostRelay)
}
