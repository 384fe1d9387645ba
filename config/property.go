package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file defines a property: one row in the tables of all settings of brokers and topics. It also parses values as Kafka does.

// null marks a property that has no default value. The empty string cannot serve as that mark, because it is a valid default.
const null = "\x00"

type kind int8

const (
	kindUnknown  = kind(kmsg.ConfigType(0))
	kindBool     = kind(kmsg.ConfigTypeBoolean)
	kindString   = kind(kmsg.ConfigTypeString)
	kindInt      = kind(kmsg.ConfigTypeInt)
	kindShort    = kind(kmsg.ConfigTypeShort)
	kindLong     = kind(kmsg.ConfigTypeLong)
	kindDouble   = kind(kmsg.ConfigTypeDouble)
	kindList     = kind(kmsg.ConfigTypeList)
	kindClass    = kind(kmsg.ConfigTypeClass)
	kindPassword = kind(kmsg.ConfigTypePassword)
)

// mode says whether a broker property can change while the broker runs, for one broker or for all.
type mode int8

const (
	readOnly    mode = iota
	perBroker        // only for one broker: /config/brokers/<id>
	clusterWide      // for one broker or for all: /config/brokers/<default> too
)

// status says what this broker does with a property.
type status int8

const (
	// effective: the broker obeys the property.
	effective status = iota
	// noEffect: the property is accepted and ignored. If it is given, the broker logs it once at start.
	noEffect
	// refused: a value other than the default is an error. Ignoring it would weaken security or
	// durability, or change the cluster.
	refused
)

// property is one row of a table. A broker property has its default in the row. Most topic properties take their default from a
// broker property.
//
// A row without a mode is read-only, and one without a status is effective. The field valid restricts the values. The doc of a
// property that is not effective says what it does in Kafka.
type property struct {
	name     string
	kind     kind
	value    string // default; null if there is none
	valid    validator
	mode     mode
	status   status
	internal bool   // DescribeConfigs shows it only when it was set
	own      bool   // Gracchus has it, Kafka does not
	unlisted bool   // Kafka reads it, but does not define it in its table, as with super.users; DescribeConfigs treats it as unknown
	doc      string // the description for DescribeConfigs

	broker string                // topic properties: the broker property that gives the default; "" if the default is in this row
	derive func(v values) string // topic properties: computes the default, if it is not simply that broker property's value
}

// invalidValue is the error of a value that a property cannot have. Its text is Kafka's.
type invalidValue struct {
	name, shown, message string // shown is the value as the error prints it
}

func (e *invalidValue) Error() string {
	return fmt.Sprintf("Invalid value %s for configuration %s: %s", e.shown, e.name, e.message)
}

// documentation returns the text for DescribeConfigs, with a remark if this broker does not support the property.
func (p *property) documentation() string {
	switch {
	case p.doc == "" && p.broker != "": // a topic property shares the text of its broker property
		return brokerTable.byName[p.broker].documentation()
	case p.doc == "":
		return ""
	case p.status == noEffect:
		return p.doc + " This property has no effect in Gracchus."
	case p.status == refused:
		return p.doc + " Gracchus supports only the default value."
	}
	return p.doc
}

// parse checks a value and returns its canonical text: the value as Kafka prints it after parsing.
func (p *property) parse(raw string) (string, *invalidValue) {
	canonical, message := p.kind.canonical(raw)
	if message != "" {
		return "", &invalidValue{name: p.name, shown: raw, message: message}
	}
	if p.valid != nil {
		if shown, message := p.valid.check(p.name, canonical); message != "" {
			return "", &invalidValue{name: p.name, shown: shown, message: message}
		}
	}
	return canonical, nil
}

// accepts describes the values that the property takes, for errors.
func (p *property) accepts() string {
	if p.valid != nil {
		return p.valid.accepts(p.kind)
	}
	return p.kind.accepts()
}

var kindNames = map[kind]string{kindInt: "INT", kindShort: "SHORT", kindLong: "LONG", kindDouble: "DOUBLE"}

var kindBits = map[kind]int{kindInt: 32, kindShort: 16, kindLong: 64}

// canonical returns the value as Kafka prints it after parsing. If the value does not parse,
// message is Kafka's error text.
func (k kind) canonical(raw string) (text, message string) {
	text = trim(raw)
	switch k {
	case kindBool:
		if strings.EqualFold(text, "true") || strings.EqualFold(text, "false") {
			return strings.ToLower(text), ""
		}
		return "", "Expected value to be either true or false"
	case kindInt, kindShort, kindLong:
		n, err := strconv.ParseInt(text, 10, kindBits[k])
		if err != nil {
			return "", "Not a number of type " + kindNames[k]
		}
		return strconv.FormatInt(n, 10), ""
	case kindDouble:
		f, ok := parseDouble(text)
		if !ok {
			return "", "Not a number of type " + kindNames[k]
		}
		return FormatDouble(f), ""
	case kindList:
		return strings.Join(splitList(text), ","), ""
	case kindClass:
		if text == "" {
			return "", "Class  could not be found." // two spaces, because Kafka prints the empty name between them
		}
	}
	return text, ""
}

func (k kind) accepts() string {
	switch k {
	case kindBool:
		return "true or false"
	case kindInt, kindShort, kindLong:
		limit := int64(1)<<(kindBits[k]-1) - 1 // the largest signed number with that many bits
		return fmt.Sprintf("a whole number up to %d", limit)
	case kindDouble:
		return "a number"
	case kindList:
		return "a comma-separated list"
	case kindClass:
		return "the name of a Java class"
	}
	return "a text"
}
