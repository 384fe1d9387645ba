package brokertest

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/internaltopic"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/testkit/smallcluster"
)

// Option changes the cluster that Start starts.
type Option func(*options)

type options struct {
	brokers    int
	topics     []topic
	users      []user
	tls        bool
	properties map[string]string
}

type topic struct {
	name       string
	partitions int
}

type user struct{ name, password string }

// Brokers sets the number of brokers. Each partition has a replica on up to three of them.
func Brokers(n int) Option { return func(o *options) { o.brokers = n } }

// Topic creates a topic. Other topics are created when clients first use them, as in Kafka,
// unless the property auto.create.topics.enable is false.
func Topic(name string, partitions int) Option {
	return func(o *options) { o.topics = append(o.topics, topic{name, partitions}) }
}

// Property sets a property of all brokers, as in a server.properties file. An unknown name fails the
// test.
func Property(name, value string) Option {
	return func(o *options) { o.properties[name] = value }
}

// User adds a user. With at least one user, all clients must authenticate with SASL, by PLAIN,
// SCRAM-SHA-256 or SCRAM-SHA-512. By default every user may do everything. To test with ACLs, set the
// properties authorizer.class.name and super.users.
func User(name, password string) Option {
	return func(o *options) { o.users = append(o.users, user{name, password}) }
}

// TLS lets clients connect only with TLS. See the fields TLS and TLSFile of Cluster.
func TLS() Option { return func(o *options) { o.tls = true } }

// Brokers and clients use the same listener, unless clients need TLS or authentication.
const (
	commonListener  = "PLAINTEXT"
	clientsListener = "CLIENTS"
	brokersListener = "BROKERS"
)

func (o *options) check() error {
	if o.brokers < 1 {
		return fmt.Errorf("Brokers(%d) is not accepted: a cluster has at least one broker", o.brokers)
	}
	for _, t := range o.topics {
		if t.partitions < 1 {
			return fmt.Errorf("Topic(%q, %d) is not accepted: a topic has at least one partition", t.name, t.partitions)
		}
	}
	for _, u := range o.users {
		if u.name == "" || u.password == "" {
			return fmt.Errorf("User(%q, ...) is not accepted: a user has a name and a password", u.name)
		}
	}
	for _, name := range reservedProperties {
		if _, given := o.properties[name]; given {
			return fmt.Errorf("Property(%q, ...) is not accepted: brokertest chooses this value itself", name)
		}
	}
	return nil
}

func (o *options) brokerIDs() []int32 {
	ids := make([]int32, o.brokers)
	for i := range ids {
		ids[i] = int32(i + 1)
	}
	return ids
}

// reservedProperties are the properties that brokertest sets itself. A test may not set them.
var reservedProperties = []string{
	"broker.id", "node.id", "log.dir", "log.dirs", "zookeeper.connect", "listeners", "advertised.listeners",
	"listener.security.protocol.map", "inter.broker.listener.name", "control.plane.listener.name",
}

// settings returns the settings of one broker. ports has the port of each listener. A listener that is not in ports gets any free
// port. certificate is the path of the PEM file for TLS.
func (o *options) settings(id int, dir string, ports map[string]int, certificate string) (*config.Settings, error) {
	all := map[string]string{
		"broker.id":         strconv.Itoa(id),
		"log.dirs":          dir,
		"zookeeper.connect": zookeeperAddress,
		"metrics.listener":  "off",
		// A test needs no reserve of disk space.
		"gracchus.log.reserve.bytes": "0",
		// Nor must its records survive a power failure.
		"gracchus.durable": "false",
		// Brokers stop without waiting for each other.
		"controlled.shutdown.retry.backoff.ms": "20",
		"gracchus.shutdown.linger.ms":          "0",
		"zookeeper.max.in.flight.requests":     "1000",
	}
	maps.Copy(all, smallcluster.Properties(o.brokers))
	// With two brokers, this lets transactions and share groups work while one is stopped.
	all[internaltopic.TransactionsMinInSync] = strconv.Itoa(internaltopic.MinInSync(smallcluster.Replicas(o.brokers)))
	o.addListeners(all, ports, certificate)
	maps.Copy(all, o.properties)
	if o.properties["authorizer.class.name"] != "" {
		// Brokers do not authenticate on their listener, so their principal is User:ANONYMOUS. It must be a super user.
		all["super.users"] = strings.TrimPrefix(o.properties["super.users"]+";User:ANONYMOUS", ";")
	}
	settings, report, err := config.Parse(all)
	if err != nil {
		return nil, err
	}
	// A broker only warns of unknown properties. In a test they are an error.
	for _, name := range report.Unknown {
		if _, given := o.properties[name]; given {
			err = errors.Join(err, unknownProperty(name, report.Warnings))
		}
	}
	return settings, err
}

// unknownProperty returns the error for a misspelt property. The warnings may suggest the right name.
func unknownProperty(name string, warnings []string) error {
	if len(warnings) == 0 {
		return fmt.Errorf("there is no property %s", name)
	}
	return fmt.Errorf("there is no property %s (%s)", name, strings.Join(warnings, "; "))
}

// addListeners adds the properties of the listeners to all. With TLS or users, the clients get a secured listener, and the brokers
// a plain one of their own.
func (o *options) addListeners(all map[string]string, ports map[string]int, certificate string) {
	address := func(listener string) string {
		return listener + "://127.0.0.1:" + strconv.Itoa(ports[listener])
	}
	if !o.tls && len(o.users) == 0 {
		all["listeners"] = address(commonListener)
		return
	}
	protocol := "SSL"
	if len(o.users) > 0 {
		protocol = "SASL_PLAINTEXT"
		if o.tls {
			protocol = "SASL_SSL"
		}
		var plain strings.Builder
		for _, u := range o.users {
			fmt.Fprintf(&plain, " %s=%s", quoteJAAS("user_"+u.name), quoteJAAS(u.password))
		}
		prefix := "listener.name." + strings.ToLower(clientsListener) + "."
		all["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
		all[prefix+"plain.sasl.jaas.config"] = jaas.Plain + " required" + plain.String() + ";"
		all[prefix+"scram-sha-256.sasl.jaas.config"] = jaas.Scram + " required;"
		all[prefix+"scram-sha-512.sasl.jaas.config"] = jaas.Scram + " required;"
	}
	if o.tls {
		all["ssl.keystore.type"] = "PEM"
		all["ssl.keystore.location"] = certificate
	}
	all["listeners"] = address(clientsListener) + "," + address(brokersListener)
	all["listener.security.protocol.map"] = clientsListener + ":" + protocol + "," + brokersListener + ":PLAINTEXT"
	all["inter.broker.listener.name"] = brokersListener
}

func quoteJAAS(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"`
}
