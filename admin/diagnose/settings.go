package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// This file finds dynamic broker settings with misspelt names, and suggests the right names. Brokers store any name without
// complaint.

const (
	// ownPrefix begins the names of the settings that Gracchus adds to Kafka's.
	ownPrefix = "gracchus."
	// movesPrefix begins the settings in which the commands that move partitions keep their state. Brokers only store them.
	movesPrefix = ownPrefix + "moves."
	// listenerPrefix begins a setting for one listener. The listener's name follows in lower case.
	listenerPrefix = "listener.name."
)

// ThrottleRates can be set only dynamically. They are valid, although the table of broker properties does not list them.
var ThrottleRates = []string{
	"leader.replication.throttled.rate", "follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second",
}

// SettingNames has what the brokers say about the names of their settings.
type SettingNames struct {
	Known     []string // the names that at least one broker knows, which can include names unknown to this program
	Dynamic   []string // the names with a value that was set in the cluster
	Listeners []string // the listeners of all brokers, in lower case
}

// hasGracchus reports whether a broker of Gracchus has responded.
func (n SettingNames) hasGracchus() bool {
	return slices.ContainsFunc(n.Known, func(name string) bool { return strings.HasPrefix(name, ownPrefix) })
}

// MayBeMisspelt reports whether a name must be checked against the names that the brokers know. Kafka's settings need no check
// if this release knows them. A name with ownPrefix is always checked, because a broker of another release may lack it.
func MayBeMisspelt(name string) bool {
	if strings.HasPrefix(name, ownPrefix) {
		return true
	}
	return !config.IsBrokerConfig(name) && !slices.Contains(ThrottleRates, name)
}

// UnknownSettings finds the dynamic settings of brokers whose names are mistakes. It accepts an unknown name that resembles
// no known one, because a plugin may read it.
func UnknownSettings(names SettingNames) (problems []Problem) {
	for _, name := range names.Dynamic {
		meant, isMistake := names.checkName(name)
		if !isMistake {
			continue
		}
		what := fmt.Sprintf("The brokers do not know the setting %s, so it has no effect.", name)
		if listener, _, ok := cutListener(name); ok && names.lacksListener(strings.ToLower(listener)) {
			what = fmt.Sprintf("No broker has the listener %s, so the setting %s has no effect.", listener, name)
		}
		do := "Remove it with --delete-config of gracchus config alter broker."
		if meant != "" {
			do = fmt.Sprintf("Set %s instead, and remove the wrong name with --delete-config of gracchus config alter broker.", meant)
		}
		if ruleconfig.IsMisspelt(name) {
			do = fmt.Sprintf("The settings of rules for topics are %s and %s; remove this one with --delete-config of %s.",
				ruleconfig.Setting("NAME", "KEY"), ruleconfig.NamePattern, alterRules)
		}
		problems = append(problems, Problem{Level: Warning, Check: CheckUnknownSetting, What: what, Do: do})
	}
	return problems
}

// checkName reports whether a name is a mistake. meant is the name that is probably right, or "".
func (n SettingNames) checkName(name string) (meant string, isMistake bool) {
	if listener, rest, ok := cutListener(name); ok {
		return n.checkListenerName(listener, rest)
	}
	if ruleconfig.IsMisspelt(name) {
		return "", true
	}
	if n.accepts(name) {
		return "", false
	}
	if meant := n.correctName(name); meant != "" {
		return meant, true
	}
	if meant := n.correctListenerPrefix(name); meant != "" {
		return meant, true
	}
	// The name resembles no known one, so it may be a plugin's. It is a mistake only if it begins in a way that no plugin would
	// choose: with something like "gracchus.", or with "log.retention.".
	first, _, _ := strings.Cut(name, ".")
	looksLikeOurs := properties.Near(first, ownPrefix) // Near allows two typing errors
	return "", looksLikeOurs || strings.HasPrefix(name, "log.retention.")
}

// accepts reports whether a name without a listener's prefix is right, or cannot be judged.
func (n SettingNames) accepts(name string) bool {
	switch {
	case !MayBeMisspelt(name), slices.Contains(n.Known, name), strings.HasPrefix(name, movesPrefix):
		return true
	case mirrorconfig.IsNote(name):
		// The previous release does not know all notes, and they are needed again after the next upgrade.
		return true
	}
	// Only a Gracchus broker can tell whether a name with ownPrefix is right.
	return strings.HasPrefix(name, ownPrefix) && !n.hasGracchus()
}

// correctName returns the setting of brokers that an unknown name probably means, or "".
func (n SettingNames) correctName(name string) string {
	known := slices.Concat(n.Known, ThrottleRates)
	// Do not suggest names with a listener's prefix. They may be misspelt themselves, although a broker lists them.
	known = slices.DeleteFunc(known, func(k string) bool { return strings.HasPrefix(k, listenerPrefix) })
	// The user may have left out a prefix. For example, the topic setting retention.ms is log.retention.ms on a broker.
	for _, prefix := range []string{"log.", "group.", ownPrefix} {
		if slices.Contains(known, prefix+name) {
			return prefix + name
		}
	}
	if config.IsTopicConfig(name) {
		return brokerNames()[name]
	}
	return properties.Nearest(name, known)
}

// brokerNames maps each topic setting to the broker setting that is its default.
var brokerNames = sync.OnceValue(func() map[string]string {
	// For a topic without overrides, DescribeTopic gives the broker setting as the first synonym of each topic setting. It omits
	// broker settings that have no value, so give a value to those without a default.
	const noFile = ""
	overrides := []string{"log.retention.ms=1", "log.roll.ms=1", "log.roll.jitter.ms=1", "log.flush.interval.ms=1"}
	settings, _, err := config.Load(noFile, overrides)
	if err != nil {
		return nil
	}
	names := map[string]string{}
	for _, e := range settings.DescribeTopic(nil) {
		if len(e.Synonyms) > 0 {
			names[e.Name] = e.Synonyms[0].Name
		}
	}
	return names
})
