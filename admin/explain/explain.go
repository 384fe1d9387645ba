// Package explain turns the errors of brokers into sentences for people. Some causes of errors have no code of their own, and show
// only in the broker's message. The package recognizes these, and adds errors that callers can test with errors.Is.
package explain

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Error is the error of a broker about one topic, group or other resource. It shows only Text, and wraps Err.
type Error struct {
	Text string
	Err  error
}

func (e *Error) Error() string { return e.Text }

func (e *Error) Unwrap() error { return e.Err }

// sentences has a sentence for each usual error of brokers. %s is the resource, such as "topic orders".
var sentences = map[*kerr.Error]string{
	kerr.UnknownTopicOrPartition:            "there is no %s",
	kerr.GroupIDNotFound:                    "there is no %s",
	kerr.TopicAlreadyExists:                 "%s exists already",
	kerr.NonEmptyGroup:                      "%s has members: stop them first",
	kerr.TopicAuthorizationFailed:           "no ACL allows this user to do that to %s",
	kerr.GroupAuthorizationFailed:           "no ACL allows this user to do that to %s",
	kerr.ClusterAuthorizationFailed:         "no ACL allows this user to do that to the cluster (%s)",
	kerr.TransactionalIDAuthorizationFailed: "no ACL allows this user to use the transactional id of %s",
	kerr.TopicDeletionDisabled:              "%s stays, because delete.topic.enable=false on the brokers",
	kerr.SecurityDisabled:                   "%s: the brokers have no ACLs; set authorizer.class.name first",
	kerr.InvalidTopicException:              "%s: a name has up to 249 letters, digits, dots, underscores and hyphens",
	kerr.GroupSubscribedToTopic:             "%s reads this topic: stop its members first",
	kerr.UnsupportedVersion:                 "%s: the brokers are too old for this",
	kerr.NotController:                      "%s: the cluster has no controller at the moment",
	kerr.ThrottlingQuotaExceeded:            "%s: the quota for such changes is used up; try again later",
	kerr.PolicyViolation:                    "%s: a policy of the brokers forbids it",
	kerr.MessageTooLarge:                    "%s does not accept records of this size: see max.message.bytes",
	kerr.RecordListTooLarge:                 "%s does not accept records of this size: see segment.bytes",
	kerr.NotEnoughReplicas:                  "%s has fewer replicas in sync than min.insync.replicas",
	kerr.NotEnoughReplicasAfterAppend:       "%s has fewer replicas in sync than min.insync.replicas",
	kerr.InvalidTimestamp:                   "%s refuses a timestamp: see message.timestamp.before.max.ms and .after.max.ms",
	kerr.InvalidRecord: "%s refuses a record of this batch: a compacted topic needs keys, a relay topic needs valid relay headers, " +
		"and max.decompressed.message.bytes limits a compressed record",
}

// For turns the error of a broker into a sentence about a resource. message is the broker's error message, or "". format and
// args name the resource. For returns err unchanged if it is nil or already an [*Error].
func For(err error, message, format string, args ...any) error {
	if err == nil || errors.As(err, new(*Error)) {
		return err
	}
	resource := fmt.Sprintf(format, args...)
	var known *kerr.Error
	if !errors.As(err, &known) {
		return fmt.Errorf("%s: %w", resource, err)
	}
	cause := causeOf(known, message)
	sentence, usual := sentences[known]
	// These codes have many possible reasons, and only the broker's message says which one applies.
	messageIsBetter := known == kerr.PolicyViolation || known == kerr.InvalidTopicException || known == kerr.InvalidRecord
	switch {
	case usual && message != "" && messageIsBetter:
		sentence = resource + ": " + message
	case cause == ErrFurtherRight: // the message names the missing right
		sentence = resource + ": " + message
	case cause == ErrNoRelaySupport:
		sentence = resource + ": " + message + "; relay topics need Gracchus on every broker"
	case cause == ErrBeingDeleted:
		sentence = resource + " is being deleted; its name is free when all its brokers have removed it, also those that are down now; " +
			"gracchus doctor may name them"
	case usual:
		sentence = fmt.Sprintf(sentence, resource)
	case message != "":
		sentence = resource + ": " + WithNumberRange(message)
	default:
		sentence = fmt.Sprintf("%s: %s (%s)", resource, strings.TrimSuffix(known.Description, "."), known.Message)
	}
	if cause != nil {
		err = errors.Join(err, cause)
	}
	return &Error{sentence, err}
}

// TimeSearch explains a partition's error in a search for an offset by time. It returns err unchanged, unless err is one of the two
// errors that a slow or failing remote store causes.
func TimeSearch(err error, topic string) error {
	if !errors.Is(err, kerr.ReplicaNotAvailable) && !errors.Is(err, kerr.RequestTimedOut) {
		return err
	}
	return &Error{fmt.Sprintf("topic %s: the search by time did not finish; "+
		"if the topic is tiered, gracchus doctor shows the errors of its store", topic), err}
}

// Code calls For with the error code and the message of a response.
func Code(code int16, message *string, format string, args ...any) error {
	return For(kerr.ErrorForCode(code), text.OrEmpty(message), format, args...)
}

// Each calls do for each item, and returns all errors.
func Each[T any](items []T, do func(T) error) error {
	var errs []error
	for _, item := range items {
		errs = append(errs, do(item))
	}
	return errors.Join(errs...)
}
