package config

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// This file decides which settings prevent the broker from starting.
//
// Properties whose row in brokerTable has the status "refused" are not implemented yet. Some always matter, such as
// create.topic.policy.class.name: without it, clients may create any topic. Others matter only if the broker
// uses a certain security feature: zookeeper.ssl.crl.enable matters only with TLS to ZooKeeper. Without that feature, the broker
// starts, and logs once that the property has no effect.

// checkAllSupported returns an error if this broker uses properties that are not supported yet.
func (b *Broker) checkAllSupported(given map[string]string, v values) error {
	var wrong []string
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if err := b.checkOneSupported(name, given[name], v); err != nil {
			wrong = append(wrong, err.Error())
		}
		if err := checkNoRule(name, given[name]); err != nil {
			wrong = append(wrong, err.Error())
		}
	}
	if len(wrong) > 0 {
		return errors.New(strings.Join(wrong, "; "))
	}
	return nil
}

// checkOneSupported does the same for one property.
func (b *Broker) checkOneSupported(name, value string, v values) error {
	if inUse, ok := b.featuresInScopeOf(name, v); ok {
		return checkSupportedWithFeatures(name, value, inUse)
	}
	return nil // the property is for a listener that this broker does not have
}

// checkSupportedWithFeatures returns an error if a given property is not supported and the broker must not ignore it.
// inUse has the features in use that the property could affect.
func checkSupportedWithFeatures(name, value string, inUse features) error {
	base := baseProperty(name)
	p := definitionOf(base)
	if p == nil || p.status != refused {
		return nil
	}
	if configuresUnusedFeature(base, inUse) || p.isDefault(value) {
		return nil
	}
	if p.kind == kindPassword {
		value = hidden
	}
	if name == "create.topic.policy.class.name" || name == "alter.config.policy.class.name" {
		return notSupported(name, value, "replace it by rules for topics (docs/reference/topic-rules.md), and remove it")
	}
	defaultValue := p.value
	if defaultValue == null || defaultValue == "" || p.kind == kindClass { // there is no default to suggest instead
		return notSupported(name, value, "remove it")
	}
	return notSupported(name, value, "only "+defaultValue+" is supported")
}

// isDefault reports whether a value is empty or the default, so that it changes nothing.
func (p *property) isDefault(value string) bool {
	canonical, parseErr := p.parse(value)
	return parseErr == nil && (canonical == "" || canonical == p.value)
}

// definitionOf returns the row of a broker property in the table. For an unknown name it returns unknownSecurityProperty if
// the name is about security, and otherwise nil.
func definitionOf(name string) *property {
	if base := overriddenZooKeeperProperty(name); base != "" { // authorizer.zookeeper.X has the row of zookeeper.X
		name = base
	}
	if p := brokerTable.byName[name]; p != nil {
		return p
	}
	if slices.Contains(confluentScriptProperties, name) {
		return nil
	}
	if configuresSecurity(name) || strings.HasSuffix(name, ".policy.class.name") {
		return &unknownSecurityProperty
	}
	return nil
}

// unknownSecurityProperty is the row for unknown properties whose names are about security, such as those of a
// later Kafka. Its kind is that of a password, so that errors do not show the value.
var unknownSecurityProperty = property{kind: kindPassword, value: null, status: refused}

// confluentScriptProperties are names that Confluent's containers put into server.properties for their own start
// script. The script derives the properties of key stores from them, and writes those into the file
// too. The broker can therefore ignore them, although they begin with "ssl.".
var confluentScriptProperties = []string{
	"ssl.keystore.filename", "ssl.keystore.credentials", "ssl.key.credentials",
	"ssl.truststore.filename", "ssl.truststore.credentials",
}

// ignores reports whether the broker should log that a known property has no effect. That applies to a property of a feature that
// is off, such as TLS or tiered storage. It also applies to a property for one listener, if that listener is missing or cannot obey it.
func (b *Broker) ignores(name, value string, v values) bool {
	if name == metricReporters { // only the reporter of Cruise Control has an effect
		return b.CruiseControl == nil
	}
	if slices.ContainsFunc(remoteProperties, func(p property) bool { return p.name == name }) {
		// Without tiered storage its properties are ignored, except for the two that decide whether it is on.
		return b.Remote == nil && name != remoteEnableProperty && name != remoteURLProperty
	}
	inUse, ok := b.featuresInScopeOf(name, v)
	if !ok {
		return true // the property is for a listener that this broker does not have
	}
	base := baseProperty(name)
	if configuresSecurity(base) {
		// A default value is not logged, because it would change nothing even if the feature were in use.
		return configuresUnusedFeature(base, inUse) && !definitionOf(base).isDefault(value)
	}
	isForListener := base != name
	worksForListener := base == maxConnections || base == maxConnectionRate // the others work only for the whole broker
	return isForListener && !worksForListener
}
