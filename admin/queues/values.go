package queues

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file turns what a user has written, in a command's flag or in a form of the console, into settings of a queue. A span is
// a length of time, such as 30s or 7d.

// The words that a user can write in place of a span or a list.
const (
	none        = "none"
	sessionLock = "session" // a worker holds its records for as long as it lives
	timedLock   = "timed"   // a worker holds its records for the queue's lock duration, as in Kafka
)

// ParseRetry reads how long a failed record waits before each further delivery, such as 1s and 5m. The single word "none" turns
// the waits off.
func ParseRetry(waits []string) (admin.Property, error) {
	ms, err := timetext.SpansInMS(unlessNone(waits)...)
	return admin.Property{Name: groupconfig.RetryBackoff, Value: ms}, err
}

// ParseLock reads how long a worker may hold a record. The words "session" and "timed" set the kind of lock, and a span sets
// the lock duration.
func ParseLock(written string) (admin.Property, error) {
	if written == sessionLock || written == timedLock {
		return admin.Property{Name: groupconfig.Lock, Value: written}, nil
	}
	ms, err := timetext.SpansInMS(written)
	return admin.Property{Name: groupconfig.LockDuration, Value: ms}, err
}

// ParseTTL reads the age at which a queue gives a record up: a span, or the word none.
func ParseTTL(written string) (admin.Property, error) {
	if written == none {
		return admin.Property{Name: groupconfig.MessageTTL, Value: "0"}, nil
	}
	ms, err := timetext.SpansInMS(written)
	return admin.Property{Name: groupconfig.MessageTTL, Value: ms}, err
}

// Priority returns the setting for a list of topics, the most urgent one first. The single word "none" turns the priority off.
func Priority(topics []string) admin.Property {
	return admin.Property{Name: groupconfig.TopicPriority, Value: strings.Join(unlessNone(topics), ",")}
}

func unlessNone(values []string) []string {
	if len(values) == 1 && values[0] == none {
		return nil
	}
	return values
}

// DefaultLetterTopic returns the usual name of a queue's dead letter topic.
func DefaultLetterTopic(queue string) string { return groupconfig.DefaultDeadLetterPrefix + queue }

// LetterSettings returns the settings that send a queue's dead letters to a topic. wholeLetters is the setting with which each
// letter has the key, value and headers of the failed record, instead of only its position.
func LetterSettings(topic string) ([]admin.Property, error) {
	if err := protocol.ValidateTopicName(topic); err != nil {
		return nil, fmt.Errorf("%q cannot be the dead letter topic: %w", topic, err)
	}
	return []admin.Property{{Name: groupconfig.DeadLetterTopic, Value: topic}, wholeLetters}, nil
}
