// Package jaas parses the login modules that Kafka's users configure, in properties such as
// sasl.jaas.config and in Java's login configuration files. It reads both as Java does.
//
// The texts have passwords. No error quotes them.
package jaas

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Entry is a login module with its options.
type Entry struct {
	Class   string
	Flag    string // in lower case: required, requisite, sufficient or optional
	Options map[string]string
}

// String returns the entry without the values of its options, which can be passwords.
func (e Entry) String() string {
	return fmt.Sprintf("%s %s with the options %s", e.Class, e.Flag, strings.Join(slices.Sorted(maps.Keys(e.Options)), ", "))
}

// Option returns an option of the first login module that has it. Unless class is empty, it searches only the modules of
// that class.
func Option(entries []Entry, class, name string) (value string, ok bool) {
	for _, e := range entries {
		if class != "" && e.Class != class {
			continue
		}
		if value, ok = e.Options[name]; ok {
			return value, true
		}
	}
	return "", false
}

// ParseProperty parses the value of a sasl.jaas.config property. It has one login module.
func ParseProperty(text string) (Entry, error) {
	return newParser(text, propertySyntax).property()
}

// ParseFile parses a login configuration file. It returns the login modules of each section. A section has this form:
//
//	KafkaServer { org.example.LoginModule required user="name"; };
//
// A value can refer to a Java system property as ${name}. properties has the known ones.
func ParseFile(text string, properties map[string]string) (map[string][]Entry, error) {
	p := newParser(text, fileSyntax)
	p.properties = properties
	return p.sections()
}
