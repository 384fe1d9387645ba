package imageenv

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

// This file writes the SASL users from the variables of Bitnami's Kafka image into properties.

// saslLogin says who logs in with one mechanism of one listener.
type saslLogin struct {
	isSCRAM        bool // otherwise the mechanism is PLAIN
	includesBroker bool // the inter-broker user logs in there, besides the clients
}

func (a accounts) usersOf(login saslLogin) []User {
	users := slices.Clone(a.clients)
	if login.includesBroker {
		users = append(users, a.broker)
	}
	return users
}

// loginModule returns the value of sasl.jaas.config.
func (a accounts) loginModule(login saslLogin) string {
	var options string
	if login.includesBroker { // with these, the broker logs in at the other brokers
		options = " username=" + quote(a.broker.Name) + " password=" + quote(a.broker.Password)
	}
	if login.isSCRAM { // its users go into gracchus.scram.users instead
		return jaas.Scram + " required" + options + ";"
	}
	for _, u := range a.usersOf(login) {
		options += " " + quote("user_"+u.Name) + "=" + quote(u.Password)
	}
	return jaas.Plain + " required" + options + ";"
}

// setLoginModule sets a property to a generated module. Bitnami's image writes the module into a properties file, where a backslash
// begins an escape: Kafka reads the password a\\b as a\b. valueAsKafkaReads resolves the escapes in the same way.
func (c *Container) setLoginModule(property, module string) error {
	const variableInErrors = clientPasswordsVar
	unescaped, err := c.valueAsKafkaReads(variableInErrors, property, module)
	if err != nil {
		return err
	}
	c.Properties[property] = unescaped
	return nil
}

// quote puts text in quotes. A quote inside text is escaped twice, because two parsers read the module: a"b is written as a\\"b,
// setLoginModule turns that into a\"b, and the JAAS parser into a"b.
func quote(text string) string { return `"` + strings.ReplaceAll(text, `"`, `\\"`) + `"` }

// addSCRAMUsers sets gracchus.scram.users. A user may be in users several times, but needs the same password each time.
func (c *Container) addSCRAMUsers(users []User) error {
	passwords := map[string]string{}
	var list []string
	for _, u := range users {
		earlierPassword, seen := passwords[u.Name]
		switch {
		case !seen:
			passwords[u.Name] = u.Password
			list = append(list, escape(u.Name)+"="+escape(u.Password))
		case earlierPassword != u.Password:
			return fmt.Errorf("the user %s has two passwords in %s and %s, and SCRAM keeps only one",
				u.Name, clientPasswordsVar, brokerPasswordVar)
		}
	}
	if len(list) == 0 {
		return nil
	}
	// If the property already has another value, the error says that clientUsersVar contradicts it.
	return c.setForVariable(clientUsersVar, "gracchus.scram.users", strings.Join(list, ","))
}

// escape writes all special characters as %XX.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
