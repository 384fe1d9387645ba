package config

import (
	"errors"
	"maps"
	"slices"
	"strings"
)

// Parse is Load for properties in memory. It treats them as the content of a file, so
// zookeeper.connect is required.
func Parse(given map[string]string) (*Settings, Report, error) {
	return parse(given, unknownSize, readJVM)
}

// parse adds defaults to the properties, checks each property by itself, builds the broker's settings, and then checks those as
// a whole. The function java returns the options that were meant for Kafka's JVM. For brokers, see assumeSmallCluster.
func parse(given map[string]string, brokers int, java func() (JVM, error)) (*Settings, Report, error) {
	resolved, warnings, err := resolve(given) // replaces references such as ${file:PATH:KEY}
	if err != nil {
		return nil, Report{}, err
	}
	static := maps.Clone(resolved) // gets the defaults too, whereas resolved keeps only what the user wrote
	setBothIDs(static)
	lowered := assumeSmallCluster(static, brokers)
	assumed := slices.Clone(lowered)
	if trim(static[remoteURLProperty]) != "" {
		assumed = append(assumed, assume(static, withRemoteURL)...)
	}
	slices.Sort(assumed)
	if err := checkEach(static); err != nil {
		return nil, Report{}, err
	}
	warnings = append(warnings, acceptGeneratedID(static)...) // may change static, to allow a broker.id that ZooKeeper once generated
	s, err := newSettings(static, lowered, java)
	if err != nil {
		return nil, Report{}, err
	}
	dirWarnings, err := checkDirectories(s.Broker().Storage.Dirs)
	if err != nil {
		return nil, Report{}, err
	}
	r := report(resolved, s.Broker(), s.layers.Load().values)
	r.Assumed = assumed
	r.Warnings = slices.Concat(warnings, dirWarnings, r.Warnings)
	return s, r, nil
}

// setBothIDs copies broker.id to node.id, or the reverse, if only one is set. They are two names of one setting.
func setBothIDs(static map[string]string) {
	brokerID, hasBrokerID := static["broker.id"]
	nodeID, hasNodeID := static["node.id"]
	switch {
	case hasBrokerID && !hasNodeID:
		static["node.id"] = brokerID
	case hasNodeID && !hasBrokerID:
		static["broker.id"] = nodeID
	}
}

// embedded, as the value of zookeeper.connect, runs ZooKeeper inside the broker.
const embedded = "embedded"

// assume copies the values that the map static lacks into it, and returns them as name=value.
func assume(static, values map[string]string) (assumed []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if _, ok := static[name]; !ok {
			static[name] = values[name]
			assumed = append(assumed, name+"="+values[name])
		}
	}
	return assumed
}

// checkEach checks each property by itself, in name order.
func checkEach(static map[string]string) error {
	var wrong []string
	for _, name := range slices.Sorted(maps.Keys(static)) {
		if err := checkOne(name, static[name]); err != nil {
			wrong = append(wrong, err.Error())
		}
	}
	if len(wrong) > 0 {
		return errors.New(strings.Join(wrong, "; "))
	}
	return nil
}

// checkOne returns an error if a property has an invalid value, or asks for something that the broker does not support.
func checkOne(name, value string) error {
	base := baseProperty(name)
	if p := definitionOf(base); p != nil {
		if _, invalid := p.parse(value); invalid != nil {
			if p.kind == kindPassword {
				value = hidden
			}
			return wrongValue(name, value, p.accepts())
		}
	} else if err := checkUnknownRemote(name, value); err != nil {
		return err
	}
	if base != name {
		return nil // a property of one listener; checkAllSupported checks it when the listeners are known
	}
	// Some properties are refused only if the feature that they configure is in use, which is not known yet.
	return checkSupportedWithFeatures(name, value, noFeatures)
}

// hidden replaces a value that is, or may be, a secret, because errors end up in logs.
const hidden = "[hidden]"

// newSettings builds the settings from the static properties, each of which checkEach has accepted. The two dynamic layers begin empty.
// lowered has the defaults that were lowered for a small cluster.
func newSettings(static map[string]string, lowered []string, java func() (JVM, error)) (*Settings, error) {
	l := &layers{static: static, lowered: lowered, effective: static, cluster: map[string]string{}, broker: map[string]string{}}
	var err error
	if l.java, err = java(); err != nil {
		return nil, err
	}
	if l.current, err = build(static, l.java); err != nil {
		return nil, err
	}
	l.current.Throttles = l.throttles()
	l.values, _ = brokerTable.parseAll(static)                            // cannot fail, because build has parsed the same properties
	if err := l.current.checkAllSupported(static, l.values); err != nil { // properties that are not supported yet
		return nil, err
	}
	s := &Settings{}
	if err := s.setEncoders(l.values); err != nil {
		return nil, err
	}
	if err := l.checkRemoteFolder(); err != nil {
		return nil, remoteError{err}
	}
	s.layers.Store(l)
	return s, nil
}
