package groupconfig

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// The "settings for jobs" are those that Gracchus adds to a share group, for job queues. Each parse function below checks the
// text of one such setting, stores the value in s, and returns the text in its canonical form.

// The limits of the settings for jobs.
const (
	maxPrefetch = 1000000
	maxTTLMS    = 3650 * 86400000 // ten years
)

// parsePrefetch reads how many records a worker may hold at a time.
func parsePrefetch(s *Settings, text string) (string, error) {
	switch text {
	case "", "none": // no limit, which is the zero value of Prefetch
		return text, nil
	case "auto":
		s.Queue.Prefetch = PrefetchAuto
		return text, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 || n > maxPrefetch {
		return "", valueError(fmt.Sprintf("Value must be auto, none, or a number of records from 1 to %d", maxPrefetch))
	}
	s.Queue.Prefetch = int32(n)
	return strconv.FormatInt(n, 10), nil
}

// parseOrder reads whether records with the same key are delivered one after the other.
func parseOrder(s *Settings, text string) (string, error) {
	if text != "none" && text != "key" {
		return "", valueError("String must be one of: none, key")
	}
	s.Queue.OrderByKey = text == "key"
	return text, nil
}

// parseLock reads whether a worker's lock on a record expires after a time, or lasts as long as the worker's session.
func parseLock(s *Settings, text string) (string, error) {
	if text != "timed" && text != "session" {
		return "", valueError("String must be one of: timed, session")
	}
	s.Queue.SessionLock = text == "session"
	return text, nil
}

// parseTopicPriority reads a list of topics. Workers get the records of an earlier topic first.
func parseTopicPriority(s *Settings, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	var topics []string
	for topic := range strings.SplitSeq(text, ",") {
		topic = strings.TrimSpace(topic)
		if protocol.ValidateTopicName(topic) != nil {
			return "", valueError("Value must be empty, or a list of topics. The name of a topic has 1 to 249 ASCII letters, " +
				"digits, '.', '_' and '-'")
		}
		if slices.Contains(topics, topic) {
			return "", valueError(fmt.Sprintf("The list has the topic %s twice", topic))
		}
		topics = append(topics, topic)
	}
	s.Queue.TopicPriority = topics
	return strings.Join(topics, ","), nil
}

func parseMessageTTL(s *Settings, text string) (string, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > maxTTLMS {
		return "", valueError(fmt.Sprintf("Value must be 0 for no limit, or a number of milliseconds from 1 to %d (ten years)",
			int64(maxTTLMS)))
	}
	s.Queue.MessageTTL = millis(n)
	return strconv.FormatInt(n, 10), nil
}

// jobSettings has the names of the settings for jobs. They need brokers with the feature queue.version.
var jobSettings = []string{Lock, MessageTTL, Order, Paused, Prefetch, TopicPriority}

// IsJobSetting reports whether a name is that of a setting for jobs.
func IsJobSetting(name string) bool { return slices.Contains(jobSettings, name) }

// TurnsOff reports whether a value is valid for a setting for jobs, and has the effect of its default. An example is "none" for
// the order.
func TurnsOff(name, value string) bool {
	if !IsJobSetting(name) {
		return false
	}
	// The value is parsed into empty settings, which must then still have everything turned off. IsJobQueue covers the
	// prefetch, the order, the lock and the priority.
	var s Settings
	_, err := find(name).parse(&s, strings.TrimSpace(value))
	return err == nil && !s.Queue.IsJobQueue() && s.Queue.MessageTTL == 0 && !s.Queue.Paused
}

// JobSettings returns the sorted names of the settings for jobs that these values turn on.
func JobSettings(values map[string]string) (names []string) {
	for _, name := range jobSettings {
		if value, given := values[name]; given && !TurnsOff(name, value) {
			names = append(names, name)
		}
	}
	return names
}
