package imageenv

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/text/lazyregexp"
)

// Environment variables such as KAFKA_LOG_DIRS set broker properties. Kafka ignores an unknown property. But ignoring a
// misspelt one could open the broker to everyone, or lose data. This file therefore refuses the unknown variables that seem to
// be about security or data.

// These match a name that contains one of the words as a whole, between dots, underscores or hyphens.
var (
	securityWords = lazyregexp.New(`(^|[._-])(ssl|m?tls|sasl|jaas|scram|o?auth\w*|acls?|security|passwords?|secrets?|credentials|users?|username|` +
		`keystore|truststore|cert\w*|kerberos|principal|encrypt\w*)($|[._-])`)
	dataWords = lazyregexp.New(`(^|[._-])(dirs?|data|retention|cleanup|flush|insync|isr|unclean|replication)($|[._-])`)
)

func concernsSecurityOrData(property string) bool {
	return securityWords().MatchString(property) || dataWords().MatchString(property)
}

// unknownJudge decides whether the broker can ignore a property that it does not know.
type unknownJudge struct {
	props      propertyMap
	sources    map[string]string // by property: the variable that has set it
	inEffect   map[string]string // the values of the known properties
	isProperty func(name string) bool
	nearest    func(misspelt string) string
}

// isRiskyTypo reports whether an unknown property looks like a misspelling of a property about security or data, and asks for a value
// that is not in effect.
func (j unknownJudge) isRiskyTypo(property string) bool {
	meant, value := j.nearest(property), j.props.value(property)
	if value == j.inEffect[meant] {
		return false
	}
	switch meant {
	case "zookeeper.connect", "delete.topic.enable": // their names do not show that they concern data
		return true
	case "listeners":
		return strings.Contains(value, "SSL") || strings.Contains(value, "SASL")
	}
	return concernsSecurityOrData(meant)
}

// CheckUnknown gets the properties that the broker does not know. It returns an error if a variable has set one of them that seems to
// concern security or data, unless it is safe to ignore. inEffect has the values of the broker's properties, and of a new topic's.
func (c *Container) CheckUnknown(properties []string, inEffect map[string]string) error {
	judge := unknownJudge{
		props: c.Properties, sources: c.sources, inEffect: inEffect, isProperty: c.input.IsProperty, nearest: c.input.Nearest,
	}
	var variables []string
	for _, p := range properties {
		isSuspect := concernsSecurityOrData(p) || judge.isRiskyTypo(p)
		if variable := c.sources[p]; variable != "" && isSuspect && !judge.isSafeToIgnore(p) {
			variables = append(variables, variable)
		}
	}
	if len(variables) == 0 {
		return nil
	}
	return errors.New(strings.Join(variables, ", ") + ": Gracchus does not know this variable, and does not ignore it, " +
		"because it seems to concern security or data: correct its name, or remove it")
}

// checkListenerVariables returns an error if a variable about security is for a listener that does not exist, for example
// because its name is misspelt.
func (c *Container) checkListenerVariables() error {
	names := slices.Concat(slices.Collect(maps.Keys(c.Properties.protocols())), c.Properties.controllerNames())
	for _, property := range slices.Sorted(maps.Keys(c.sources)) {
		rest, ok := strings.CutPrefix(property, listenerPrefix) // as in listener.name.<listener>.ssl.client.auth
		listener, _, _ := strings.Cut(rest, ".")
		if ok && securityWords().MatchString(rest) && !slices.Contains(names, strings.ToUpper(listener)) {
			return fmt.Errorf("%s is for the listener %s, and there is none with this name: correct the variable, or remove it",
				c.sources[property], strings.ToUpper(listener))
		}
	}
	return nil
}
