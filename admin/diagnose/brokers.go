package diagnose

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// Broker is a broker at the address that clients get for it.
type Broker struct {
	ID      int32
	Address string // host:port from advertised.listeners
	Err     error  // why the broker did not respond there; nil if it did
	Silent  bool   // it has accepted the connection, and sent nothing
}

// NoConnection reports that a client gets no response from any bootstrap server.
func NoConnection(err error) Problem {
	return Problem{
		Level: Failure,
		Check: CheckNoConnection,
		What:  "No client can start here: " + text.OneLine(err) + ".",
		Do:    "Correct this first, and then run gracchus doctor again.",
	}
}

// DeadServer reports a bootstrap server that does not respond, while another one does.
func DeadServer(address string, err error) Problem {
	return Problem{
		Level: Warning,
		Check: CheckBootstrapServer,
		What:  fmt.Sprintf("Clients lose time at the bootstrap server %s: %v.", address, err),
		Do:    "Remove it from bootstrap.servers, or bring its broker back.",
	}
}

// NoBrokers reports a bootstrap server whose metadata has no broker.
func NoBrokers(server string) Problem {
	return Problem{
		Level: Failure,
		Check: CheckNoConnection,
		What:  fmt.Sprintf("No client can start here: the broker at %s responds, but names no brokers.", server),
		Do: "Wait if it has just started. Otherwise the controller cannot reach its inter-broker listener, " +
			"or cannot authenticate there: run gracchus doctor with another broker, or read the controller's log.",
	}
}

// NotReady reports that the broker on this host runs, but serves no clients.
func NotReady(reason string) Problem {
	return Problem{
		Level: Warning,
		Check: CheckNotReady,
		What:  "The broker on this machine runs, but is not ready for clients: " + reason + ".",
		Do:    "Wait if it starts or stops. Otherwise correct this cause: an evicted or fenced broker comes back without a restart.",
	}
}

// Brokers finds brokers that cannot be reached at their advertised addresses. A client then connects to its
// bootstrap server, but hangs afterwards. bootstrap is the host:port of that server, or empty.
func Brokers(bootstrap string, brokers []Broker) []Problem {
	var problems []Problem
	for _, b := range brokers {
		if b.Err == nil {
			continue
		}
		host, port, err := net.SplitHostPort(b.Address)
		if err != nil {
			host = b.Address
		}
		p := Problem{
			Level: Failure,
			Check: CheckUnreachableBroker,
			What:  fmt.Sprintf("Broker %d does not respond at %s, the address that clients get for it: %v.", b.ID, b.Address, b.Err),
		}
		bootstrapHost, _, _ := net.SplitHostPort(bootstrap)
		var unknownName *net.DNSError
		var unknownCA x509.UnknownAuthorityError
		var wrongCertificateName x509.HostnameError
		switch {
		case bootstrapHost != "" && onlyLocal(host) && !onlyLocal(bootstrapHost): // a remote broker advertises localhost
			p.What = fmt.Sprintf("Broker %d tells clients to connect to %s, which is the client's own machine.", b.ID, b.Address)
			p.Do = fmt.Sprintf("Set advertised.listeners of broker %d to a name that its clients can reach, such as %s.",
				b.ID, net.JoinHostPort(bootstrapHost, port))
		case errors.As(b.Err, &unknownName):
			p.Do = fmt.Sprintf("Make the name %s known here, or set advertised.listeners of broker %d to a name that all clients know.",
				host, b.ID)
		case errors.Is(b.Err, syscall.ECONNREFUSED):
			p.Do = fmt.Sprintf("Start broker %d, or correct the port in its advertised.listeners.", b.ID)
			p.advice = advice{startBroker, b.ID}
		case b.Silent:
			p.Do = fmt.Sprintf("Look for a limit of connections in the log of broker %d, or restart it if it hangs.", b.ID)
		case errors.As(b.Err, &wrongCertificateName):
			p.Do = fmt.Sprintf("Give broker %d a certificate for %s, or set its advertised.listeners to a name in its certificate.",
				b.ID, host)
		case errors.As(b.Err, &unknownCA):
			p.Do = "Put the CA that signed the broker's certificate into the client's trust store."
		case errors.Is(b.Err, os.ErrDeadlineExceeded), isTimeout(b.Err),
			errors.Is(b.Err, syscall.EHOSTUNREACH), errors.Is(b.Err, syscall.ENETUNREACH):
			p.Do = fmt.Sprintf("Open the way to %s in firewalls and routes. If it is open, "+
				"look for a limit of connections in the log of broker %d, or restart it if it hangs.", b.Address, b.ID)
		default:
			p.Do = fmt.Sprintf("Read the log of broker %d, and compare its listeners with the client's security settings.", b.ID)
		}
		problems = append(problems, p)
	}
	return problems
}

// WrongBroker reports a broker at whose address something else responds. stranger says what, such as "another cluster".
func WrongBroker(b Broker, stranger string) Problem {
	return Problem{
		Level: Failure,
		Check: CheckWrongBroker,
		What:  fmt.Sprintf("Clients get the address %s for broker %d, but %s responds there.", b.Address, b.ID, stranger),
		Do:    fmt.Sprintf("Set advertised.listeners of broker %d to an address that leads to this broker from here.", b.ID),
	}
}

// BrokerNames returns "broker 3" or "brokers 2, 3".
func BrokerNames(ids []int32) string { return listOf(ids).String() }

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

func onlyLocal(host string) bool {
	ip := net.ParseIP(host)
	if ip == nil {
		return host == "localhost"
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}
