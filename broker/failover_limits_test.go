package broker_test

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// On the simulator's network, connections come from the names of hosts. So no broker connects from the address that it advertises.

// clientLogin does a client's TLS handshake or authentication.
type clientLogin = func(context.Context, net.Conn) (net.Conn, error)

// tlsProperties returns the certificates for all brokers. Call it in the bubble, whose clock is another.
func tlsProperties(t *testing.T) map[string]string {
	ca := tlsconftest.NewCA(t, "CA")
	keys := ca.Issue(t, "broker", nil)
	return map[string]string{
		"ssl.keystore.type":                     "PEM",
		"ssl.keystore.key":                      string(keys.Key),
		"ssl.keystore.certificate.chain":        string(keys.Certificates),
		"ssl.truststore.type":                   "PEM",
		"ssl.truststore.certificates":           string(ca.TrustStore().Certificates),
		"ssl.endpoint.identification.algorithm": "",
	}
}

func loginWithTLS(ctx context.Context, nc net.Conn) (net.Conn, error) {
	encrypted := tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
	return encrypted, encrypted.HandshakeContext(ctx)
}

// saslProperties returns the settings of a listener SHARED on which only brokers have the rights of brokers.
func saslProperties(*testing.T) map[string]string {
	return map[string]string{
		"sasl.enabled.mechanisms":              "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.shared.plain.sasl.jaas.config": jaas.Plain +
			` required username="broker" password="b" user_broker="b" user_app="a";`,
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		"super.users":           "User:broker",
	}
}

func loginWithSASL(user, password string) clientLogin {
	return func(ctx context.Context, nc net.Conn) (net.Conn, error) {
		begin := func(context.Context) (sasl.Client, error) { return sasl.NewPlainClient(user, password), nil }
		return authn.Authenticate(ctx, nc, "app", begin)
	}
}

// crowd is a number of clients that each keep one connection. They wait for a place without a time limit.
type crowd struct {
	cluster *simulator.Cluster
	login   clientLogin
	// These count the open connections.
	loggedIn, served atomic.Int32
}

// add starts n clients. Each takes the first of the addresses at which somebody listens, and does so again when its connection ends.
// They end with the process of the clients.
func (c *crowd) add(n int, addresses ...string) {
	for range n {
		c.cluster.Go(func() {
			for !c.cluster.Clients.Dead() {
				for _, address := range addresses {
					if c.stayAt(address) {
						break
					}
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
}

// stayAt connects, sends one request, and waits until the connection ends.
func (c *crowd) stayAt(address string) (connected bool) {
	raw, err := c.cluster.Clients.Dial(context.Background(), address)
	if err != nil {
		return false
	}
	defer raw.Close()
	nc, err := c.login(context.Background(), raw)
	if err != nil {
		return true
	}
	c.loggedIn.Add(1)
	defer c.loggedIn.Add(-1)
	nc.Write(protocoltest.Request(1, "app", kmsg.NewPtrApiVersionsRequest())) // an error shows in the read, too
	if _, err := protocol.ReadFrame(nc, 1<<20, nil); err != nil {
		return true
	}
	c.served.Add(1)
	defer c.served.Add(-1)
	nc.Read(make([]byte, 1))
	return true
}

// sharedListener is the only listener of three brokers, with max.connections=100.
type sharedListener struct {
	protocol      string
	properties    func(*testing.T) map[string]string
	admin, client clientLogin
}

// onSharedListeners runs a test on a cluster with TLS, and on one with SASL. The first of the brokers is the controller.
func onSharedListeners(t *testing.T, test func(t *testing.T, clients *crowd, brokers []*simulator.Node)) {
	for _, l := range []sharedListener{
		{protocol: "SSL", properties: tlsProperties, admin: loginWithTLS, client: loginWithTLS},
		{protocol: "SASL_PLAINTEXT", properties: saslProperties, admin: loginWithSASL("broker", "b"), client: loginWithSASL("app", "a")},
	} {
		t.Run(l.protocol, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := simulator.New(t, simulator.Config{Seed: 1})
				defer s.Report()
				defer s.Close()
				common := l.properties(t)
				for id := 1; id <= 3; id++ {
					properties := map[string]string{
						"listeners":                      "SHARED://" + simulator.MemberAddress(id),
						"listener.security.protocol.map": "SHARED:" + l.protocol,
						"inter.broker.listener.name":     "SHARED",
						"max.connections":                "100",
					}
					maps.Copy(properties, common)
					s.AddNode(properties)
				}
				s.Login = l.admin
				test(t, &crowd{cluster: s, login: l.client}, startMembers(s))
			})
		})
	}
}

func addressOf(n *simulator.Node) string { return simulator.MemberAddress(int(n.ID)) }

// expectReturn checks that all brokers are in sync soon, and stay so under the same controller. No client has passed a limit.
func expectReturn(t *testing.T, clients *crowd, controller *simulator.Node, epoch int32, places int32) {
	t.Helper()
	s := clients.cluster
	isWhole := func() bool { return allAreMembers(s) && s.Everywhere(simulator.InSync) }
	s.Within(5*time.Second, "all are members and in sync", isWhole)
	time.Sleep(15 * time.Second)
	if !isWhole() {
		t.Error("the cluster is not whole 15 s later")
	}
	if now, active := controller.Broker().Parts().Controller.Active(); !active || now != epoch {
		t.Errorf("the controller of epoch %d has resigned", epoch)
	}
	if loggedIn, served := clients.loggedIn.Load(), clients.served.Load(); loggedIn > places || served > places {
		t.Errorf("%d clients have logged in and %d are served, want at most %d", loggedIn, served, places)
	}
}

// Each broker has 70 clients. One is cut off for 4 s, and its clients fill the other two.
func TestReplacedBrokerReturnsToFullPeers(t *testing.T) {
	onSharedListeners(t, func(t *testing.T, clients *crowd, brokers []*simulator.Node) {
		s := clients.cluster
		controller, victim, other := brokers[0], brokers[1], brokers[2]
		epoch, _ := controller.Broker().Parts().Controller.Active()
		clients.add(70, addressOf(controller))
		clients.add(70, addressOf(other))
		clients.add(35, addressOf(victim), addressOf(controller))
		clients.add(35, addressOf(victim), addressOf(other))
		s.Within(time.Second, "all clients are served", func() bool { return clients.served.Load() == 210 })
		repair := s.Cut(between(victim, threeBrokers...)...)
		time.Sleep(4 * time.Second)
		if n := countFenced(s); n != 1 {
			t.Errorf("%d brokers are fenced, want 1", n)
		}
		s.Net.Tear(victim.Name(), controller.Name()) // the places of its old connections go to clients, too
		s.Net.Tear(victim.Name(), other.Name())
		repair()
		expectReturn(t, clients, controller, epoch, 200)
	})
}

// A broker restarts while clients fill the controller. It must not take the controller for silent.
func TestFullControllerDoesNotResign(t *testing.T) {
	onSharedListeners(t, func(t *testing.T, clients *crowd, brokers []*simulator.Node) {
		controller, victim := brokers[0], brokers[1]
		epoch, _ := controller.Broker().Parts().Controller.Active()
		clients.add(120, addressOf(controller))
		time.Sleep(time.Second)
		victim.Kill()
		time.Sleep(time.Second)
		victim.Start()
		clients.cluster.AwaitBrokers()
		expectReturn(t, clients, controller, epoch, 100)
	})
}
