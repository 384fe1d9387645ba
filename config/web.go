package config

import (
	"net"
	"strconv"
	"strings"
)

// Web has the settings of the HTTP port for metrics, health and the console.
type Web struct {
	Off  bool
	Host string // without brackets; "" listens everywhere
	Port int    // 0: the kernel chooses one
	// AnyPort means that no address is configured. If the default port is in use, the broker then takes the next free one.
	AnyPort bool
	Hosts   []string // metrics.listener.hosts: further host names under which the port is reached, in lower case
	Login   bool     // metrics.listener.login: metrics need authentication
	// OpenConsole is metrics.listener.console.open: the console treats visitors from other hosts like those from the
	// broker's own host.
	OpenConsole bool
	// ConsoleActions is metrics.listener.console.actions: users of the console can change the cluster.
	ConsoleActions bool
	// TotalsOnly is the opposite of metrics.partitions: there are no series for each partition.
	TotalsOnly bool
	TLS        string // the key in Broker.TLS of the certificate that the port uses; "" for plain HTTP
}

const (
	metricsListener = "metrics.listener"
	metricsHosts    = "metrics.listener.hosts"
	metricsLogin    = "metrics.listener.login"
	metricsConsole  = "metrics.listener.console.open"
	consoleActions  = "metrics.listener.console.actions"
	metricsOfEach   = "metrics.partitions"
)

// Address returns host:port, for net.Listen.
func (w Web) Address() string { return net.JoinHostPort(w.Host, strconv.Itoa(w.Port)) }

// Loopback reports whether the port can be reached only from the broker's own host.
func (w Web) Loopback() bool { return Listener{Host: w.Host}.isLoopback() }

func webOf(v values) (Web, error) {
	w := Web{
		Login:          v.bool(metricsLogin),
		OpenConsole:    v.bool(metricsConsole),
		ConsoleActions: v.bool(consoleActions),
		TotalsOnly:     !v.bool(metricsOfEach),
	}
	for _, host := range v.list(metricsHosts) {
		w.Hosts = append(w.Hosts, strings.ToLower(host))
	}
	text := v.string(metricsListener)
	switch {
	case text == "":
		w.Host = "127.0.0.1"
		w.Port = 9644
		w.AnyPort = true
		return w, nil
	case strings.EqualFold(text, "off"):
		w.Off = true
		return w, nil
	}
	host, port, splitErr := net.SplitHostPort(text)
	number, portErr := strconv.ParseUint(port, 10, 16)
	if splitErr != nil || portErr != nil || strings.ContainsAny(host, "/ ") {
		return w, wrongValue(metricsListener, text,
			"host:port, such as 127.0.0.1:9644 or [::1]:9644, or :9644 for all addresses; or off")
	}
	w.Host = host
	w.Port = int(number)
	return w, nil
}

// allowLocalActions is called for a broker that runs without a properties file. It turns the console's actions on, if the listeners
// and the HTTP port can be reached only from the broker's own host.
func allowLocalActions(given map[string]string) {
	if _, set := given[consoleActions]; set {
		return // the user has decided
	}
	if trim(given[metricsHosts]) != "" {
		return // further host names mean that there is a proxy, through which other hosts reach the port
	}
	addresses := strings.Split(given["listeners"], ",")
	if address := trim(given[metricsListener]); address != "" {
		addresses = append(addresses, address)
	}
	for _, address := range addresses {
		hostPort := address[strings.LastIndex(address, "/")+1:] // without the NAME:// of a listener
		host, _, err := net.SplitHostPort(trim(hostPort))
		if err != nil || !(Listener{Host: host}).isLoopback() {
			return
		}
	}
	given[consoleActions] = "true"
}

// checkWebAuthentication returns an error if metrics need authentication, and nobody has a password.
func (b *Broker) checkWebAuthentication() error {
	if !b.Web.Login || b.Web.Off {
		return nil
	}
	for _, l := range b.SASL {
		for _, m := range l.Mechanisms {
			if m.Name == "PLAIN" || strings.HasPrefix(m.Name, "SCRAM-") {
				return nil
			}
		}
	}
	return wrongValue(metricsLogin, "true", "false, unless a listener has users with passwords: enable PLAIN or SCRAM-SHA-512 there")
}

// buildWebTLS chooses the certificate of the HTTP port: that of the first listener that has one. If no listener uses TLS and other
// hosts can reach the port, it takes the certificate from the properties ssl.keystore.*, if these are set.
func buildWebTLS(b *Broker, v values) (err error) {
	if b.Web.Off {
		return nil
	}
	for _, l := range b.Listeners {
		if b.TLS[l.Name].KeyStore.Exists() {
			b.Web.TLS = l.Name
			return nil
		}
	}
	hasKeyStore := v.string("ssl.keystore.location") != "" || v.string("ssl.keystore.certificate.chain") != ""
	if b.Web.Loopback() || len(b.TLS) > 0 || !hasKeyStore {
		return nil
	}
	b.Web.TLS = metricsListener
	withoutPrefix := func(property string) string { return property } // error messages name the properties without a listener's prefix
	b.TLS[metricsListener], err = tlsOf(metricsListener, v, withoutPrefix)
	return err
}
