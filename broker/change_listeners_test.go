package broker_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// runningBroker is a broker with real sockets, and a client that is connected to its first listener.
type runningBroker struct {
	*testing.T
	*simulator.Broker
	client *kgo.Client
	first  string // that listener, with its port
	log    *simulator.Log
}

func startWithSockets(t *testing.T, properties map[string]string) *runningBroker {
	t.Helper()
	usual := map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": filepath.Join(t.TempDir(), "data"), "zookeeper.connect": "embedded",
		"gracchus.log.reserve.bytes": "0", "metrics.listener": "off",
	}
	log := &simulator.Log{}
	b := simulator.NewBroker(t, broker.HostEnv(slog.New(slog.NewTextHandler(log, nil))), usual, properties)
	if err := b.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { simulator.Stop(t, b) })
	r := &runningBroker{T: t, Broker: b, first: b.Info().Endpoints[0].String(), log: log}
	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(r.address("PLAINTEXT")), kgo.DisableClientMetrics())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.client.Close)
	return r
}

// address returns the advertised address of a listener, or "" if there is none.
func (r *runningBroker) address(listener string) string {
	endpoints := r.Info().Endpoints
	i := slices.IndexFunc(endpoints, func(e config.Listener) bool { return e.Name == listener })
	if i < 0 {
		return ""
	}
	return endpoints[i].Address()
}

// alter changes properties of the broker, each as name=value, and expects an error with this text.
func (r *runningBroker) alter(message string, properties ...string) {
	r.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	broker := kmsg.NewIncrementalAlterConfigsRequestResource()
	broker.ResourceType, broker.ResourceName = kmsg.ConfigResourceTypeBroker, "1"
	for _, p := range properties {
		name, value, _ := strings.Cut(p, "=")
		broker.Configs = append(broker.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
	}
	req.Resources = append(req.Resources, broker)
	response, err := r.client.SeedBrokers()[0].Request(r.Context(), req)
	if err != nil {
		r.Fatal(err)
	}
	got := ""
	if m := response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorMessage; m != nil {
		got = *m
	}
	if got != message {
		r.Errorf("%s:\n got %q\nwant %q", properties, got, message)
	}
}

// change alters properties, one of which is "listeners", and waits for those listeners. A slow broker responds before it has them.
func (r *runningBroker) change(properties ...string) {
	r.Helper()
	r.alter("", properties...)
	i := slices.IndexFunc(properties, func(p string) bool { return strings.HasPrefix(p, "listeners=") })
	wanted := strings.Split(strings.TrimPrefix(properties[i], "listeners="), ",")
	poll.Within(time.Minute).Until(r, properties[i], func() bool {
		open, _ := r.Parts().Listeners.Current()
		return slices.EqualFunc(open, wanted, func(b listener.Bound, w string) bool { return strings.HasPrefix(w, b.Name+"://"+b.Host+":") })
	})
}

// serves checks that clients of a listener reach the broker, and are told this listener's address.
func (r *runningBroker) serves(listener string) {
	r.Helper()
	want := r.address(listener)
	c, err := kgo.NewClient(kgo.SeedBrokers(want), kgo.DisableClientMetrics())
	if err != nil {
		r.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	for got := ""; got != want; { // the controller tells the brokers soon
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c)
		if err != nil {
			r.Fatalf("%s: clients are sent to %q, want %s: %v", listener, got, want, err)
		}
		if len(resp.Brokers) == 1 {
			got = net.JoinHostPort(resp.Brokers[0].Host, fmt.Sprint(resp.Brokers[0].Port))
		}
	}
}

func (r *runningBroker) closed(address string) {
	r.Helper()
	c, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		c.Close()
		r.Errorf("%s is open", address)
	}
}

func TestListenersChangeWhileTheBrokerRuns(t *testing.T) {
	r := startWithSockets(t, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT,OTHER:PLAINTEXT,USERS:SASL_PLAINTEXT", "password.encoder.secret": "secret",
	})
	r.change("listeners=" + r.first + ",EXTRA://127.0.0.1:0")
	extra := r.address("EXTRA")
	r.serves("EXTRA")
	r.serves("PLAINTEXT")
	registered, _, err := r.Parts().ZK.Brokers.List(r.Context(), nil)
	if err != nil || len(registered) != 1 || len(registered[0].Endpoints) != 2 || registered[0].Epoch != r.Parts().Registration.Epoch() {
		t.Errorf("registered is %+v, %v", registered, err)
	}

	// The port is taken by the broker's own listener, which makes room. Then it is taken by another program.
	_, port, _ := net.SplitHostPort(extra)
	r.change("listeners="+r.first+",EXTRA://0.0.0.0:"+port, "advertised.listeners="+r.first+",EXTRA://127.0.0.1:"+port)
	r.serves("EXTRA")
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	taken := other.Addr().(*net.TCPAddr)
	r.alter(fmt.Sprintf("Invalid dynamic configuration: Socket server failed to bind to 127.0.0.1:%d: Address already in use.", taken.Port),
		"advertised.listeners="+r.first, "listeners="+r.first+",OTHER://"+taken.String())
	r.serves("EXTRA")
	r.alter("Invalid value org.apache.kafka.common.config.ConfigException: Security protocol cannot be updated for existing listener ListenerName(EXTRA) for configuration Invalid dynamic configuration",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,EXTRA:SSL")

	// A listener with SASL replaces the other one.
	r.change("advertised.listeners="+r.first+",USERS://127.0.0.1:0", "listeners="+r.first+",USERS://127.0.0.1:0", "listener.name.users.sasl.enabled.mechanisms=SCRAM-SHA-256",
		"listener.name.users.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;")
	r.closed(extra)
	if r.address("EXTRA") != "" || r.Parts().Authentication.Mechanisms("USERS") == nil {
		t.Errorf("endpoints %v", r.Info().Endpoints)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(r.address("USERS")), kgo.DisableClientMetrics(), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Ping(t.Context()); err == nil {
		t.Error("a client needs no authentication")
	}
	r.serves("PLAINTEXT")
}

// If ZooKeeper refuses the new endpoints, the broker registers them later.
func TestFailedRegistrationOfListenersIsRetried(t *testing.T) {
	r := startWithSockets(t, map[string]string{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT"})
	permit := func(perms int32) {
		t.Helper()
		if _, err := r.Parts().ZK.Session().Do1(t.Context(), 0, session.SetACL(zkmeta.BrokerIDPath(1), zkproto.WorldACL(perms))); err != nil {
			t.Fatal(err)
		}
	}
	permit(zkproto.PermAll &^ zkproto.PermWrite)
	r.change("listeners=" + r.first + ",EXTRA://127.0.0.1:0")
	poll.Within(30*time.Second).Until(r, "the refusal", func() bool { return r.log.Contains("update the registration of broker 1") })
	permit(zkproto.PermAll)
	poll.Within(30*time.Second).Until(r, "the registration of both endpoints", func() bool {
		registered, _, err := r.Parts().ZK.Brokers.List(t.Context(), nil)
		return err == nil && len(registered) == 1 && len(registered[0].Endpoints) == 2
	})
}

// An old listener gives its port to a new one. If a further listener then cannot be opened, the old one gets its port back.
func TestFailedChangeReopensReplacedListener(t *testing.T) {
	r := startWithSockets(t, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT,NEW:PLAINTEXT,BLOCKED:PLAINTEXT",
	})
	r.change("listeners=" + r.first + ",OLD://127.0.0.1:0")
	r.serves("OLD")
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()

	// A direct write to ZooKeeper skips the broker's check, which would find the blocked port.
	listeners := r.first + ",NEW://" + r.address("OLD") + ",BLOCKED://" + other.Addr().String()
	if err := r.Parts().ZK.Configs.Set(t.Context(), zkmeta.BrokerConfig(1), map[string]string{"listeners": listeners}); err != nil {
		t.Fatal(err)
	}
	if err := r.Parts().ZK.Configs.Notify(t.Context(), zkmeta.BrokerConfig(1)); err != nil {
		t.Fatal(err)
	}
	poll.Within(30*time.Second).Until(r, "the failed change", func() bool { return r.log.Contains("the old ones stay") })
	r.serves("OLD")
}

// A listener that was closed can open again with other SASL settings, also if the broker has started with it.
func TestListenerReturnsWithOtherSASLSettings(t *testing.T) {
	accepts := func(scope string) string {
		return "listener.name.tokens.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required " +
			"unsecuredValidatorRequiredScope=" + scope + ";"
	}
	name, value, _ := strings.Cut(accepts("old"), "=")
	r := startWithSockets(t, map[string]string{
		"listeners": "PLAINTEXT://127.0.0.1:0,TOKENS://127.0.0.1:0", "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,TOKENS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "OAUTHBEARER", name: value, "password.encoder.secret": "secret",
	})
	expect := func(scope string, works bool) {
		t.Helper()
		encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
		token := encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"alice","scope":%q,"iat":%d,"exp":%d}`, scope, now, now+60)) + "."
		c, err := kgo.NewClient(kgo.SeedBrokers(r.address("TOKENS")), kgo.DisableClientMetrics(), kgo.RequestRetries(0), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Ping(t.Context()); (err == nil) != works {
			t.Errorf("authentication with the scope %s: %v", scope, err)
		}
	}
	expect("old", true)
	r.change("listeners=" + r.first)
	r.change("listeners="+r.first+",TOKENS://127.0.0.1:0", accepts("new"))
	expect("new", true)
	expect("old", false)
}
