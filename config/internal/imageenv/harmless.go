package imageenv

import (
	"regexp"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/properties"
	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// Compose files often give one .env file to all services. So the broker gets variables of applications, and words such as "user" and
// "data" are common in those. This file decides which unknown variables with such words are harmless. That is so if a variable is not
// meant for the broker, or if it asks for nothing that the broker does not do anyway.

// isSafeToIgnore reports whether an unknown property is harmless.
func (j unknownJudge) isSafeToIgnore(property string) bool {
	isForOthers := isForAnotherProgram(property) || j.namesTopicOrGroup(property)
	changesNothing := j.props.value(property) == "" || j.isTrueAlready(property) || j.isForSecurityThatIsOff(property)
	return isForOthers || changesNothing
}

// otherPrograms are the prefixes of properties for Confluent's server, for the share groups of Kafka 4, for clients, and for the programs
// that usually run beside a broker.
var otherPrograms = []string{
	"confluent.", "kafka.rest.", "share.", "group.share.",
	"consumer.", "producer.", "streams.",
	"clusters.", "connect.", "exporter.", "manager.", "rest.", "schema.registry.", "ui.", // Kafka UI has clusters.0. and so on
}

func isForAnotherProgram(property string) bool {
	return slices.ContainsFunc(otherPrograms, func(prefix string) bool { return strings.HasPrefix(property, prefix) })
}

var (
	// namedThing matches a property with a word for something that applications name.
	namedThing = lazyregexp.New(`(^|\.)(topics?|groups?|groupid|queues?|dlq|events?|client\.?id)($|\.)`)
	// listOfNames matches values that can be the names of topics. A path or a principal is none.
	listOfNames = lazyregexp.New(`^[\w., -]+$`)
	// settingValue matches the values of switches and protocols. They could be names, but nobody means them so.
	settingValue = lazyregexp.New(`^(true|false|yes|no|on|off|enabled|disabled|none|required|requested|(sasl_)?(plaintext|ssl)|tls)$`)
	// everydayWord matches those words about security and data that are also the subjects of ordinary topics.
	everydayWord = lazyregexp.New(`^(users?|username|auth|passwords?|secrets?|credentials|security|certificates?|data)$`)
)

// namesTopicOrGroup reports whether a property gives an application the name of a topic, a group or the like, as
// topic.user.events=signups does. It must not look like a setting of these things, as topic.cleanup.policy=compact does. So a technical
// word such as "cleanup" counts as a part of the name only if the value has it too: topic.cleanup=cleanup-jobs.
func (j unknownJudge) namesTopicOrGroup(property string) bool {
	value := strings.ToLower(j.props.value(property))
	if !namedThing().MatchString(property) || !listOfNames().MatchString(value) || settingValue().MatchString(value) {
		return false
	}
	words := strings.Split(property, ".")
	for i, word := range words {
		isTechnical := concernsSecurityOrData(word) && !everydayWord().MatchString(word)
		beginsSetting := j.isProperty(strings.Join(words[i:], ".")) // as in topic.super.users
		if beginsSetting || (isTechnical && !strings.Contains(value, word)) {
			return false
		}
	}
	return true
}

// isTrueAlready reports whether the broker does what a property asks for. For example, cleanup.policy=delete is the name of a topic's
// property, and every new topic has this value unless log.cleanup.policy has another.
func (j unknownJudge) isTrueAlready(property string) bool {
	value := j.props.value(property)
	switch {
	case strings.HasSuffix(property, "replication.factor") && value == "1":
		return true // it asks for no redundancy, so none is lost
	case property == "zookeeper.sasl.enabled", property == "zookeeper.sasl.client":
		return strings.EqualFold(value, "false")
	case property == clientProtocol:
		return slices.ContainsFunc(j.props.listeners(), func(l listener) bool { return strings.EqualFold(l.protocol, value) })
	}
	for known, actual := range j.inEffect {
		if actual == value && properties.Alike(withoutScope(property), withoutScope(known)) {
			return true
		}
	}
	return false
}

// withoutScope removes the words that people add or omit when they confuse a topic's property with the broker's default for it.
func withoutScope(property string) string {
	isScope := func(word string) bool { return slices.Contains([]string{"log", "topic", "topics", "default"}, word) }
	return strings.Join(slices.DeleteFunc(strings.Split(property, "."), isScope), ".")
}

// clientProtocol is the property with which a client chooses TLS and SASL.
const clientProtocol = "security.protocol"

// securityFeatures are TLS and SASL, with the names that applications give to their settings.
var securityFeatures = []struct {
	isUsedBy func(listener) bool
	switches func() *regexp.Regexp // matches the properties that turn it on or off
	details  func() *regexp.Regexp // matches the properties that matter only if it is on
}{
	{
		isUsedBy: listener.hasTLS,
		switches: lazyregexp.New(`^(use\.|enable\.)?(ssl|tls)(\.enabled?)?$`),
		details:  lazyregexp.New(`^(ssl|tls)\.`),
	},
	{
		isUsedBy: listener.hasSASL,
		switches: lazyregexp.New(`^(use\.|enable\.)?(sasl|auth)(\.enabled?)?$`),
		details:  lazyregexp.New(`^sasl\.|^(user|username|password)$`),
	},
}

// isForSecurityThatIsOff reports whether a property is about TLS or SASL, and the variables say that this feature is off, as
// ssl.enabled=false and security.protocol=PLAINTEXT do. No listener may use the feature. Then nobody counts on a protection that is
// missing.
func (j unknownJudge) isForSecurityThatIsOff(property string) bool {
	for _, feature := range securityFeatures {
		if !feature.switches().MatchString(property) && !feature.details().MatchString(property) {
			continue
		}
		protocol := strings.ToUpper(j.props.value(clientProtocol))
		isOff := protocol != "" && !feature.isUsedBy(listener{protocol: protocol})
		for name := range j.sources {
			if !feature.switches().MatchString(name) {
				continue
			}
			if !slices.Contains([]string{"", "false", "no", "off", "0"}, strings.ToLower(j.props.value(name))) {
				return false
			}
			isOff = true
		}
		return isOff && !slices.ContainsFunc(j.props.listeners(), feature.isUsedBy)
	}
	return false
}
