package podconfig

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
)

const mechanism = "SCRAM-SHA-512"

// Pod is one broker of a release.
type Pod struct {
	Spec    Spec
	Dirs    Dirs
	Name    string
	Ordinal int
	NodeIP  string
}

// Secrets are the credentials with which a broker has started.
type Secrets struct {
	Certificate Certificate       // empty without TLS
	Users       map[string]string // nil without SCRAM
}

// BrokerID returns the id of the pod's broker.
func (p Pod) BrokerID() int { return p.Spec.FirstBrokerID + p.Ordinal }

// Host returns the pod's DNS name.
func (p Pod) Host() string { return p.Name + "." + p.Spec.Domain }

// Write writes server.properties, client.properties and the key store.
func (p Pod) Write() (secrets Secrets, err error) {
	server := map[string]string{"broker.id": strconv.Itoa(p.BrokerID())}
	maps.Copy(server, p.listeners())
	if p.Spec.Racks {
		rack, err := os.ReadFile(p.Dirs.rack())
		if err != nil {
			return secrets, fmt.Errorf("the init container has not stored the zone: %w", err)
		}
		server["broker.rack"] = string(rack)
	}
	if p.Spec.TLS {
		if secrets.Certificate, err = p.Dirs.ReadCertificate(p.Host()); err != nil {
			return secrets, err
		}
		if err := p.Dirs.WriteKeyStore(secrets.Certificate); err != nil {
			return secrets, err
		}
		server["ssl.keystore.type"], server["ssl.keystore.location"] = "PEM", p.Dirs.keyStore()
		maps.Copy(server, p.Dirs.trust())
	}
	if p.Spec.SCRAM {
		if secrets.Users, err = p.Dirs.ReadUsers(); err != nil {
			return secrets, err
		}
		maps.Copy(server, p.authentication(secrets.Users))
	}
	for _, name := range slices.Sorted(maps.Keys(p.Spec.Properties)) {
		if _, own := server[name]; own {
			return secrets, fmt.Errorf("the chart sets %s itself: remove it from the value properties", name)
		}
		server[name] = p.Spec.Properties[name]
	}
	if err := writeProperties(p.Dirs.ServerProperties(), server); err != nil {
		return secrets, err
	}
	return secrets, WriteClient(p.Spec, p.Dirs)
}

// WriteClient writes client.properties.
func WriteClient(spec Spec, dirs Dirs) error {
	client := map[string]string{"security.protocol": spec.protocol()}
	if spec.TLS {
		maps.Copy(client, dirs.trust())
	}
	if spec.SCRAM {
		users, err := dirs.ReadUsers()
		if err != nil {
			return err
		}
		client["sasl.mechanism"], client["sasl.jaas.config"] = mechanism, loginModule(users)
	}
	return writeProperties(dirs.ClientProperties(), client)
}

func (d Dirs) trust() map[string]string {
	return map[string]string{"ssl.truststore.type": "PEM", "ssl.truststore.location": d.trustStore()}
}

type listener struct {
	name       string
	port       int
	advertised string
}

func (p Pod) listenerList() []listener {
	all := []listener{
		{"BROKER", brokerPort, address(p.Host(), brokerPort)},
		{"INTERNAL", internalPort, address(p.Host(), internalPort)},
	}
	if e := p.Spec.External; e != nil {
		host := cmp.Or(strings.ReplaceAll(e.Host, "{id}", strconv.Itoa(p.BrokerID())), p.NodeIP)
		all = append(all, listener{"EXTERNAL", externalPort, address(host, e.Port+p.Ordinal*e.PortStep)})
	}
	return all
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func (p Pod) listeners() map[string]string {
	var bound, advertised, protocols []string
	for _, l := range p.listenerList() {
		bound = append(bound, l.name+"://"+address("", l.port))
		advertised = append(advertised, l.name+"://"+l.advertised)
		protocols = append(protocols, l.name+":"+p.Spec.protocol())
	}
	return map[string]string{
		"listeners":                      strings.Join(bound, ","),
		"advertised.listeners":           strings.Join(advertised, ","),
		"listener.security.protocol.map": strings.Join(protocols, ","),
		"inter.broker.listener.name":     "BROKER",
		"metrics.listener":               address("", HTTPPort),
	}
}

func (p Pod) authentication(users map[string]string) map[string]string {
	settings := map[string]string{
		"sasl.enabled.mechanisms":              mechanism,
		"sasl.mechanism.inter.broker.protocol": mechanism,
	}
	for _, l := range p.listenerList() {
		settings[strings.ToLower("listener.name."+l.name+"."+mechanism+".sasl.jaas.config")] = loginModule(users)
	}
	return settings
}

func loginModule(users map[string]string) string {
	return fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s";`,
		BrokerUser, escape(users[BrokerUser], `\%03o`))
}
