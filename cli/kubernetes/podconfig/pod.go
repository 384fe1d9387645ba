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

// Pod is one broker of a Helm release. Its methods write the broker's configuration files.
type Pod struct {
	Spec    Spec
	Dirs    Dirs
	Name    string
	Ordinal int // the pod's index in its StatefulSet
	NodeIP  string
}

// Secrets are the credentials with which a broker has started.
type Secrets struct {
	Certificate Certificate       // empty without TLS
	Users       map[string]string // the passwords by user name; nil without SCRAM
}

// BrokerID returns the id of the pod's broker.
func (p Pod) BrokerID() int { return p.Spec.FirstBrokerID + p.Ordinal }

// Host returns the pod's DNS name.
func (p Pod) Host() string { return p.Name + "." + p.Spec.Domain }

// Write writes server.properties, client.properties, and the key store and trust store that they name.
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
	if secrets, err = p.WriteClient(); err != nil { // also writes the stores, which the broker shares with the client
		return secrets, err
	}
	if p.Spec.TLS {
		const withKeyStore = true
		maps.Copy(server, p.Dirs.stores(withKeyStore))
	}
	if p.Spec.SCRAM {
		maps.Copy(server, p.loginProperties(secrets.Users))
	}
	// Add the user's properties from the chart's values. They must not replace any of those above.
	for _, name := range slices.Sorted(maps.Keys(p.Spec.Properties)) {
		if _, setByChart := server[name]; setByChart {
			return secrets, fmt.Errorf("the chart sets %s itself: remove it from the value properties", name)
		}
		server[name] = p.Spec.Properties[name]
	}
	// The following properties depend on the user's, so they come last.
	if p.Spec.SCRAM {
		maps.Copy(server, p.mechanismProperties()) // lets client certificates and other SASL mechanisms work beside SCRAM
	} else if p.Spec.SubjectIsSuperUser() { // the brokers are identified by their certificate, so super.users must name it
		if err := p.addOwnSuperUser(server); err != nil {
			return secrets, err
		}
	}
	return secrets, writeProperties(p.Dirs.ServerProperties(), server)
}

// WriteClient writes client.properties and its stores.
func (p Pod) WriteClient() (secrets Secrets, err error) {
	client := map[string]string{"security.protocol": p.Spec.protocol()}
	if p.Spec.TLS {
		if secrets.Certificate, err = p.ReadCertificate(); err != nil {
			return secrets, err
		}
		if err := p.Dirs.WriteStores(secrets.Certificate); err != nil {
			return secrets, err
		}
		// The client gets the key store whenever the certificate is valid for client authentication, even if this Spec demands no
		// client certificates. During an upgrade, brokers with another Spec may demand one.
		maps.Copy(client, p.Dirs.stores(secrets.Certificate.forClients))
	}
	if p.Spec.SCRAM {
		if secrets.Users, err = p.Dirs.ReadUsers(); err != nil {
			return secrets, err
		}
		client["sasl.mechanism"] = scramMechanism
		client["sasl.jaas.config"] = loginModule(secrets.Users)
	}
	return secrets, writeProperties(p.Dirs.ClientProperties(), client)
}

type listener struct {
	name       string
	port       int
	advertised string
}

// listenerList returns the listeners for other brokers, for clients inside Kubernetes, and, if configured, for clients outside.
func (p Pod) listenerList() []listener {
	all := []listener{
		{"BROKER", brokerPort, address(p.Host(), brokerPort)},
		{"INTERNAL", internalPort, address(p.Host(), internalPort)},
	}
	if e := p.Spec.External; e != nil {
		// Clients outside need a distinct address for each broker. {id} in the host name, the node's IP or PortStep can provide it.
		host := cmp.Or(strings.ReplaceAll(e.Host, "{id}", strconv.Itoa(p.BrokerID())), p.NodeIP)
		port := e.Port + p.Ordinal*e.PortStep
		all = append(all, listener{name: "EXTERNAL", port: externalPort, advertised: address(host, port)})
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
