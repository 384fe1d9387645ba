package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ValidateDynamic checks a change of the dynamic configuration of this broker, or of the defaults for
// all. stored and next are the whole configuration in ZooKeeper before and after the change. The text of
// the error is for the client, and begins like Kafka's.
func (s *Settings) ValidateDynamic(stored, next map[string]string, forOneBroker bool) error {
	s.mu.Lock()
	checks := slices.Clone(s.checks)
	s.mu.Unlock()
	changed := differences(stored, next)
	before := s.layers.Load()
	// withLayer calls checkDynamic for each property, and then checks their combination. It stores nothing.
	after, propertyErrs, combinationErr := s.withLayer(next, forOneBroker)
	if err := firstRefusal(changed, propertyErrs); err != nil {
		return err
	}
	if kafkaErr, ok := errors.AsType[*inKafkasWords](combinationErr); ok { // the error also has Kafka's text, which the client gets
		return refuse("%s", kafkaErr.text)
	}
	if combinationErr != nil {
		return combinationErr
	}
	// Kafka refuses changes that set up the listeners anew, such as a change of advertised.listeners, while a frozen value waits. Do
	// the same.
	if err := checkListenerSetup(stored, next, before, after); err != nil {
		return refuse(invalidDynamic, err)
	}
	if err := checkTransition(changed, before, after); err != nil {
		return refuse(invalidDynamic, err)
	}
	for _, check := range checks {
		if err := check(before.current, after.current); err != nil {
			return refuse("Invalid dynamic configuration: %v", err)
		}
	}
	return nil
}

// AddCheck adds a check of the changes that AlterConfigs and IncrementalAlterConfigs make. If the check returns an error, the
// change is refused with the error's text. The check is allowed to read files, and must be safe for concurrent use.
func (s *Settings) AddCheck(check func(current, next *Broker) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checks = append(s.checks, check)
}

// differences returns the entries of next that are new, or have another value than in stored.
func differences(stored, next map[string]string) map[string]string {
	changed := maps.Clone(next)
	maps.DeleteFunc(changed, func(name, value string) bool {
		before, had := stored[name]
		return had && before == value
	})
	return changed
}

// invalidDynamic is Kafka's text for a change that a part of the broker refuses.
const invalidDynamic = "Invalid value org.apache.kafka.common.config.ConfigException: " +
	"%s for configuration Invalid dynamic configuration"

// refusedChange is the text for a client whose change is refused.
type refusedChange string

func (e refusedChange) Error() string { return string(e) }

func refuse(format string, args ...any) error { return refusedChange(fmt.Sprintf(format, args...)) }

// firstRefusal returns Kafka's error for the changed properties that were refused. It ignores the errors of unchanged properties,
// such as an invalid value that was stored earlier.
func firstRefusal(changed map[string]string, refused map[string]error) error {
	byReason := map[reason][]string{}
	var others []error
	for _, name := range slices.Sorted(maps.Keys(refused)) {
		if _, ok := changed[name]; !ok {
			continue
		}
		var dynamicErr *dynamicError
		if errors.As(refused[name], &dynamicErr) {
			byReason[dynamicErr.reason] = append(byReason[dynamicErr.reason], name)
		} else {
			others = append(others, refused[name])
		}
	}
	// collection is the name of a Scala type, which is part of Kafka's message.
	refuseAll := func(r reason, collection string) error {
		return refuse("%s: %s(%s)", r, collection, strings.Join(byReason[r], ", "))
	}
	// This is the order of Kafka's checks. The reason frozenByListener has no case, because such a value is accepted, and only waits.
	switch {
	case len(byReason[notDynamic]) > 0:
		return refuseAll(notDynamic, "Set")
	case len(byReason[needsListenerPrefix]) > 0:
		return refuseAll(needsListenerPrefix, "HashSet")
	case len(others) > 0: // invalid values
		return others[0]
	case len(byReason[needsBroker]) > 0:
		return refuseAll(needsBroker, "Set")
	}
	return nil
}
