package groupconfig

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file parses the values of a group's settings. A function that returns a string stores the parsed
// value through its first argument, and returns the value's canonical text.

// The limits of gracchus.retry.backoff.ms, a list of the waits before the retries of a record.
const (
	maxWaits  = 32
	maxWaitMS = 86400000 // one day
)

// valueError says why a value is wrong. It has Kafka's text where Kafka has the setting.
type valueError string

func (e valueError) Error() string { return string(e) }

// errOffsetReset marks an invalid share.auto.offset.reset. Users never see this text: invalidValue
// replaces it with Kafka's, which needs the setting's name.
var errOffsetReset = errors.New("no offset reset")

// parseNumber reads a 32-bit number that is at least the setting's minimum, s.lowestMin.
func parseNumber(s *setting, text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, valueError("Not a number of type INT")
	}
	if n < s.lowestMin {
		return 0, valueError(fmt.Sprintf("Value must be at least %d", s.lowestMin))
	}
	return n, nil
}

func parseBool(into *bool, text string) (string, error) {
	text = strings.ToLower(text)
	if text != "true" && text != "false" {
		return "", valueError("Expected value to be either true or false")
	}
	*into = text == "true"
	return text, nil
}

func parseIsolation(s *Settings, text string) (string, error) {
	if text != "read_committed" && text != "read_uncommitted" {
		return "", valueError("String must be one of: read_committed, read_uncommitted")
	}
	s.Queue.ReadCommitted = text == "read_committed"
	return text, nil
}

func parseOffsetReset(s *Settings, text string) (string, error) {
	iso, byDuration := strings.CutPrefix(text, "by_duration:")
	d, valid := parseISODuration(iso)
	switch {
	case byDuration && valid:
		s.Queue.OffsetReset = OffsetReset{ByDuration: true, Duration: d}
	case text == "earliest" || text == "latest":
		s.Queue.OffsetReset = OffsetReset{Earliest: text == "earliest"}
	default:
		return "", errOffsetReset
	}
	return text, nil
}

func parseDeadLetterTopic(s *Settings, text string) (string, error) {
	switch {
	case strings.HasPrefix(text, "__"):
		return "", valueError("The name of a dead letter topic must not start with __")
	case text != "" && protocol.ValidateTopicName(text) != nil:
		return "", valueError("The name of a topic has 1 to 249 ASCII letters, digits, '.', '_' and '-'")
	}
	s.Queue.DeadLetterTopic = text
	return text, nil
}

func parseBackoff(s *Settings, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	if strings.Count(text, ",") >= maxWaits {
		return "", valueError(fmt.Sprintf("The list takes at most %d waits", maxWaits))
	}
	items := strings.Split(text, ",")
	waits := make([]time.Duration, len(items))
	for i, item := range items {
		n, err := strconv.ParseInt(strings.TrimSpace(item), 10, 64)
		if err != nil || n < 0 || n > maxWaitMS {
			return "", valueError(fmt.Sprintf("Each wait must be a number of milliseconds from 0 to %d", maxWaitMS))
		}
		waits[i] = millis(n)
		items[i] = strconv.FormatInt(n, 10)
	}
	s.Queue.Backoff = waits
	return strings.Join(items, ","), nil
}
