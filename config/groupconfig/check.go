package groupconfig

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file checks the values that are set for a group itself.

// maxValueBytes limits the text of a value. Even a valid number could be long, because its spaces and leading zeros are stored.
const maxValueBytes = 1024

// CheckChange returns an error that wraps kerr.InvalidConfig if a group cannot change its values from before
// to after. It does not look at the dead letter topic itself.
//
// An unchanged value is allowed to have an unknown name, because a later release may have set it. It is also allowed to be out of
// bounds, because the broker's bounds may have changed.
func (b *Broker) CheckChange(before, after map[string]string) error {
	changed := maps.Clone(after)
	maps.DeleteFunc(changed, func(name, value string) bool {
		old, had := before[name]
		return had && old == value
	})
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		if find(name) == nil {
			return apierror.New(kerr.InvalidConfig, "Unknown group config name: %s", name)
		}
		if n := len(changed[name]); n > maxValueBytes {
			return apierror.New(kerr.InvalidConfig,
				"The value of %s can have at most %d bytes, and this one has %d.", name, maxValueBytes, n)
		}
		if err := b.checkIsNumber(find(name), changed[name]); err != nil {
			return err
		}
	}
	numbers, err := parseAll(after)
	if err != nil {
		return err
	}
	if err := b.checkBounds(numbers, changed); err != nil {
		return err
	}
	return b.checkSessions(numbers)
}

// checkIsNumber refuses a numeric setting's value that is no number, or is lower than any broker can allow. parseAll would refuse
// it too, but this error also tells the user the bounds of this broker.
func (b *Broker) checkIsNumber(s *setting, text string) error {
	if !s.isNumeric() {
		return nil
	}
	_, err := parseNumber(s, strings.TrimSpace(text))
	if err == nil {
		return nil
	}
	l := b.limits[s.name]
	allowed := fmt.Sprintf("%d to %d", l.min, l.max)
	// Name the broker properties that set the bounds. A fixed bound has no property, and its name is "".
	names := lists.Without([]string{s.boundProperties().min, s.boundProperties().max}, []string{""})
	if len(names) > 0 {
		allowed += " (" + strings.Join(names, ", ") + ")"
	}
	return invalidValue(s.name, text, fmt.Errorf("%w. This broker allows %s", err, allowed))
}

// CheckStored returns an error if one of a group's values cannot be read. It ignores unknown names and the
// broker's bounds.
func CheckStored(own map[string]string) error {
	_, err := parseAll(own)
	return err
}

// parseAll checks each known value by itself, and returns the numbers among them.
func parseAll(own map[string]string) (numbers map[string]int64, err error) {
	numbers = map[string]int64{}
	for i := range table {
		s := &table[i]
		text, given := own[s.name]
		switch {
		case !given:
		case s.isNumeric():
			numbers[s.name], err = parseNumber(s, strings.TrimSpace(text))
		default:
			_, err = s.parse(&Settings{}, strings.TrimSpace(text))
		}
		if err != nil {
			return nil, invalidValue(s.name, text, err)
		}
	}
	return numbers, nil
}

// invalidValue words an error as Kafka does. For a wrong auto offset reset, Kafka's reason repeats the value and the name.
func invalidValue(name, text string, err error) error {
	if errors.Is(err, errOffsetReset) {
		reason := fmt.Sprintf("Invalid value `%s` for configuration %s. The value must be either 'earliest', "+
			"'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.", text, name)
		err = valueError(reason)
	}
	return apierror.New(kerr.InvalidConfig, "Invalid value %s for configuration %s: %v", text, name, err)
}

// checkBounds checks the changed numbers against the broker's bounds.
func (b *Broker) checkBounds(numbers map[string]int64, changed map[string]string) error {
	for i := range table {
		s := &table[i]
		n, given := numbers[s.name]
		_, isChanged := changed[s.name]
		if !given || !isChanged {
			continue
		}
		l := b.limits[s.name]
		if n < l.min {
			return apierror.New(kerr.InvalidConfig, "%s must be greater than or equal to %s, which is %d on this broker. "+
				"For %d, lower that property on all brokers.", s.name, s.boundProperties().min, l.min, n)
		}
		if n > l.max {
			return apierror.New(kerr.InvalidConfig, "%s must be less than or equal to %s, which is %d on this broker. %s",
				s.name, s.boundProperties().max, l.max, s.adviceForTooHigh(n, l.max))
		}
	}
	return nil
}

// adviceForTooHigh says whether the operator can raise the broker's maximum to n. s.highestMax limits that maximum, unless it is 0.
func (s *setting) adviceForTooHigh(n, brokerMax int64) string {
	switch {
	case brokerMax == s.highestMax:
		return "No broker allows more."
	case s.highestMax > 0 && n > s.highestMax:
		return fmt.Sprintf("That property can be at most %d.", s.highestMax)
	default:
		return fmt.Sprintf("For %d, raise that property on all brokers.", n)
	}
}

// checkSessions checks that each session timeout is longer than its heartbeat interval, if the group sets one of them. It compares
// the effective values.
func (b *Broker) checkSessions(numbers map[string]int64) error {
	effective := func(name string) (n int64, isOwn bool) {
		if n, isOwn = numbers[name]; isOwn {
			return b.limits[name].clamp(n), true
		}
		return b.limits[name].byDefault, false
	}
	for _, pair := range sessions {
		session, ownSession := effective(pair.session)
		heartbeat, ownHeartbeat := effective(pair.heartbeat)
		if (ownSession || ownHeartbeat) && session <= heartbeat {
			return apierror.New(kerr.InvalidConfig, "%s must be greater than %s, but they would be %d and %d.",
				pair.session, pair.heartbeat, session, heartbeat)
		}
	}
	return nil
}

// CheckDeadLetterName returns an error that wraps kerr.InvalidConfig if a dead letter topic lacks the
// broker's prefix.
func (b *Broker) CheckDeadLetterName(topic string) error {
	if !strings.HasPrefix(topic, b.DeadLetters.Prefix) {
		return apierror.New(kerr.InvalidConfig, "The name of the dead letter topic %s must start with %s (%s).",
			topic, b.DeadLetters.Prefix, prefixProperty)
	}
	return nil
}

// TakesDeadLetters reports whether a topic's own settings allow share groups to use it as their dead letter topic.
func TakesDeadLetters(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[TopicEnable]), "true")
}
