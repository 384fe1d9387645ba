package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/jvm"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// Client has the settings with which a program connects to a cluster. They are in a file with the
// properties of Kafka's own clients and tools.
type Client struct {
	Servers []string   // bootstrap.servers
	TLS     *TLS       // nil: without TLS
	Login   *Mechanism // nil: without authentication

	given map[string]string
}

// Property returns a property that is not about security, such as client.id, or "".
func (c *Client) Property(name string) string { return trim(c.given[name]) }

// LoadClient reads a file with the properties of a client. Without a file, the client uses neither TLS nor
// authentication.
func LoadClient(file string) (*Client, error) {
	if file == "" {
		return ParseClient(nil)
	}
	given, err := readProperties(file)
	if err != nil {
		return nil, err
	}
	c, err := ParseClient(given)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return c, nil
}

// ParseClient is LoadClient for properties in memory.
func ParseClient(given map[string]string) (*Client, error) {
	given, err := resolveForClient(given)
	if err != nil {
		return nil, err
	}
	if err := checkClientNames(given); err != nil {
		return nil, err
	}
	c := &Client{Servers: splitNonEmpty(given["bootstrap.servers"]), given: given}
	useTLS, useSASL, err := parseProtocol(trim(given[securityProtocol]))
	if err != nil {
		return c, err
	}
	if !useTLS && !useSASL {
		return c, nil
	}
	v, err := clientValues(given)
	if err != nil {
		return nil, err
	}
	if useTLS {
		// tlsOf also serves a broker's listeners, whose property names can have a prefix. A client has no listener and no prefix.
		const noListener = ""
		nameInErrors := func(name string) string { return name }
		t, err := tlsOf(noListener, v, nameInErrors)
		if err != nil {
			return nil, err
		}
		t.warnings = nil // these warnings apply only to a broker's listeners
		c.TLS = &t
	}
	if useSASL {
		c.Login, err = clientMechanism(v, given)
	}
	return c, err
}

const (
	securityProtocol = "security.protocol"
	saslMechanism    = "sasl.mechanism"
)

// parseProtocol splits a value of security.protocol into its two parts.
func parseProtocol(name string) (useTLS, useSASL bool, err error) {
	switch strings.ToUpper(name) {
	case "", "PLAINTEXT":
		return false, false, nil
	case "SSL":
		return true, false, nil
	case "SASL_PLAINTEXT":
		return false, true, nil
	case "SASL_SSL":
		return true, true, nil
	}
	return false, false, wrongValue(securityProtocol, name, "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
}

// resolveForClient replaces references such as ${env:PASSWORD}. A reference that cannot be resolved
// is an error, because the client would fail later with it.
func resolveForClient(given map[string]string) (map[string]string, error) {
	providers, err := providersOf(given)
	if err != nil {
		return given, err
	}
	if len(providers) == 0 { // only the providers in config.providers can resolve references
		return given, nil
	}
	resolved := maps.Clone(given)
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value, missing, err := replaceReferences(given[name], providers)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if len(missing) > 0 {
			return nil, fmt.Errorf("%s: %s", name, strings.Join(missing, "; "))
		}
		resolved[name] = value
	}
	return resolved, nil
}

// clientValues parses the security properties of a client. It uses brokerTable, because a broker has the same properties with
// the same defaults.
func clientValues(given map[string]string) (values, error) {
	own := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		p := brokerTable.byName[name]
		if p == nil || !isSecurity(name) {
			continue
		}
		if _, invalid := p.parse(given[name]); invalid != nil {
			shown := given[name]
			if p.kind == kindPassword {
				shown = hidden
			}
			return nil, wrongValue(name, shown, p.accepts())
		}
		own[name] = given[name]
	}
	v, _ := brokerTable.parseAll(own) // checked above
	return v, nil
}

func isSecurity(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
}

// clientMechanism reads how a client authenticates.
func clientMechanism(v values, given map[string]string) (*Mechanism, error) {
	m := &Mechanism{Name: strings.ToUpper(trim(given[saslMechanism]))}
	m.Name = cmp.Or(m.Name, "GSSAPI") // Kafka's default
	if _, known := mechanisms[m.Name]; !known {
		return nil, wrongValue(saslMechanism, given[saslMechanism], "one of "+strings.Join(slices.Sorted(maps.Keys(mechanisms)), ", "))
	}
	const noPrefix = ""                                              // only the properties of a broker's listener have a prefix
	if err := checkClasses(m.Name, noPrefix, v, given); err != nil { // refuses Java classes that only Kafka could load
		return nil, err
	}
	java, err := readJVM() // the Java options in variables such as KAFKA_OPTS, which may name a JAAS login file
	if err != nil {
		return nil, err
	}
	if m.Logins, err = clientModules(given, java); err != nil {
		return nil, err
	}
	switch m.Name {
	case "GSSAPI":
		const connects = true // the account is used to log in to brokers
		m.Kerberos, err = kerberosOf(m.Logins, v, java, connects)
	case "OAUTHBEARER":
		m.OAuth, err = oauthOf(m.Logins, v, noPrefix, given, java)
	default: // PLAIN or SCRAM
		const anyClass = ""
		for _, option := range []string{"username", "password"} {
			if value, _ := jaas.Option(m.Logins, anyClass, option); value == "" {
				return nil, fmt.Errorf("%s: the login module for %s needs the options username and password", jaasConfig, m.Name)
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("authentication with %s: %w", m.Name, err)
	}
	return m, nil
}

// clientModules returns the JAAS login modules of a client: from the property sasl.jaas.config, or else from the login file.
func clientModules(given map[string]string, java JVM) ([]jaas.Entry, error) {
	if text, ok := given[jaasConfig]; ok {
		e, err := parseLogin(jaasConfig, text)
		return []jaas.Entry{e}, err
	}
	const section = "KafkaClient"
	entries := java.logins[section]
	for _, e := range entries {
		if err := checkLogin(e); err != nil {
			return nil, fmt.Errorf("%s: section %s: %w", java.Properties[jvm.LoginFile], section, err)
		}
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("%s is missing: it has the name and the password of the user. "+
			"A section %s in a file that %s names with -D%s=FILE is read too",
			jaasConfig, section, jvm.Variable, jvm.LoginFile)
	}
	return entries, nil
}

// ofLibrdkafka maps properties of librdkafka, which many other clients use, to what a user must
// write instead.
var ofLibrdkafka = map[string]string{
	"metadata.broker.list":     "bootstrap.servers",
	"sasl.mechanisms":          saslMechanism,
	"sasl.username":            jaasConfig,
	"sasl.password":            jaasConfig,
	"ssl.ca.location":          "ssl.truststore.location, and ssl.truststore.type=PEM",
	"ssl.certificate.location": "ssl.keystore.location for a file with the key and its certificates, and ssl.keystore.type=PEM",
	"ssl.key.location":         "ssl.keystore.location for a file with the key and its certificates, and ssl.keystore.type=PEM",
}

// checkClientNames refuses names that look like security properties but are not: those of librdkafka, and those that differ from
// a known name only in case and punctuation, like Security_Protocol. A client that ignored such a name could send passwords
// without TLS.
func checkClientNames(given map[string]string) error {
	known := []string{securityProtocol, saslMechanism}
	for i := range brokerTable.rows {
		if name := brokerTable.rows[i].name; isSecurity(name) {
			known = append(known, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if instead, ok := ofLibrdkafka[name]; ok {
			return fmt.Errorf("%s is a property of librdkafka and has no effect here; write %s", name, instead)
		}
		if slices.Contains(known, name) {
			continue
		}
		if i := slices.IndexFunc(known, func(meant string) bool { return properties.Alike(name, meant) }); i >= 0 {
			return fmt.Errorf("%s has no effect; write %s", name, known[i])
		}
	}
	return nil
}
