package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
)

// This file finds the JAAS login modules of a listener: in the properties, or in Java's login file.

// loginModules are the Java classes that sasl.jaas.config can name. This broker runs no Java. It only reads the options
// that are given to such a class.
var loginModules = []string{jaas.Plain, jaas.Scram, jaas.OAuthBearer, jaas.Kerberos}

// loginsOf returns the login modules for a mechanism. They come from property, its sasl.jaas.config, or else from the login file.
func loginsOf(b *Broker, l Listener, property string, given map[string]string) ([]jaas.Entry, error) {
	if text, ok := given[property]; ok {
		e, err := parseLogin(property, text)
		return []jaas.Entry{e}, err
	}
	for _, section := range []string{strings.ToLower(l.Name) + ".KafkaServer", "KafkaServer"} {
		entries := b.JVM.logins[section]
		for _, e := range entries {
			if err := checkLogin(e); err != nil {
				return nil, fmt.Errorf("%s: section %s: %w", b.JVM.Properties[jvm.LoginFile], section, err)
			}
		}
		if len(entries) > 0 {
			return entries, nil
		}
	}
	// There is no login module. A likely cause is a listener or mechanism in upper case in the property's name.
	for other := range given {
		if strings.EqualFold(other, property) {
			return nil, fmt.Errorf("%s has no effect; write it in lower case: %s", other, property)
		}
	}
	return nil, fmt.Errorf("%s is missing. Listener %s needs it, or a section KafkaServer in a file that %s names with -D%s=FILE",
		property, l.Name, jvm.Variable, jvm.LoginFile)
}

// parseLogin parses the value of a property whose name ends with sasl.jaas.config.
func parseLogin(property, text string) (jaas.Entry, error) {
	e, err := jaas.ParseProperty(text)
	if err == nil {
		err = checkLogin(e)
	}
	if err != nil {
		return jaas.Entry{}, fmt.Errorf("%s: %w", property, err)
	}
	return e, nil
}

func checkLogin(e jaas.Entry) error {
	if !slices.Contains(loginModules, e.Class) {
		return fmt.Errorf("the login module %s is not supported; %s are", e.Class, strings.Join(loginModules, ", "))
	}
	return nil
}
