package simulator

import (
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

type userOption struct{ name, password string }

// User adds a user. With at least one user, all clients must authenticate with SASL/PLAIN. The brokers then use a second
// listener without authentication.
func User(name, password string) Option {
	return func(o *options) { o.users = append(o.users, userOption{name, password}) }
}

// internalAddress returns where a broker listens for other brokers.
func (o *options) internalAddress(id int) string {
	if len(o.users) == 0 {
		return MemberAddress(id)
	}
	return strings.Replace(MemberAddress(id), ":9092", ":9093", 1)
}

// securityProperties returns the properties that the users and the authorizer need on one broker.
func (o *options) securityProperties(id int) map[string]string {
	properties := map[string]string{}
	if o.properties["authorizer.class.name"] != "" { // the brokers do not authenticate, so they are User:ANONYMOUS
		properties["super.users"] = strings.TrimPrefix(o.properties["super.users"]+";User:ANONYMOUS", ";")
	}
	if len(o.users) == 0 {
		return properties
	}
	logins := jaas.Plain + " required"
	for _, u := range o.users {
		logins += fmt.Sprintf(" user_%s=%q", u.name, u.password)
	}
	properties["listeners"] = "CLIENTS://" + MemberAddress(id) + ",BROKERS://" + o.internalAddress(id)
	properties["listener.security.protocol.map"] = "CLIENTS:SASL_PLAINTEXT,BROKERS:PLAINTEXT"
	properties["inter.broker.listener.name"] = "BROKERS"
	properties["sasl.enabled.mechanisms"] = "PLAIN"
	properties["listener.name.clients.plain.sasl.jaas.config"] = logins + ";"
	return properties
}
