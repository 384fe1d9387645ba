package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/kubernetes/podconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

type secret = map[string]string

// userCluster is one broker with the embedded ZooKeeper. All its pods have that broker's settings.
type userCluster struct {
	t        *testing.T
	run      string
	data     string
	settings *config.Settings
	log      strings.Builder
}

func newUserCluster(t *testing.T) *userCluster {
	t.Setenv("KAFKA_OPTS", "")
	c := &userCluster{t: t, run: t.TempDir(), data: t.TempDir()}
	writeFiles(t, c.run, map[string]string{"server.properties": "broker.id=0\nzookeeper.connect=embedded\nlog.dirs=" + c.data + `
listeners=SASL_PLAINTEXT://127.0.0.1:0
security.inter.broker.protocol=SASL_PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="broker" password="b";
metrics.listener=127.0.0.1:0
gracchus.log.reserve.bytes=0`})
	var err error
	if c.settings, _, err = config.Load(filepath.Join(c.run, "server.properties"), nil); err != nil {
		t.Fatal(err)
	}
	return c
}

// tryPod starts a pod whose copy of the Secret has these users, and "broker".
func (c *userCluster) tryPod(firstID int, users secret) (*secretUsers, error) {
	spec := podconfig.Spec{SCRAM: true, FirstBrokerID: firstID, Properties: map[string]string{"super.users": "User:broker;User:admin"}}
	s := &secretUsers{
		pod:    podconfig.Pod{Spec: spec, Dirs: podconfig.Dirs{Mounts: c.t.TempDir(), Run: c.run}},
		logger: slog.New(slog.NewTextHandler(&c.log, nil)),
	}
	return s, s.start(c.t.Context(), c.mount(s, users))
}

func (c *userCluster) pod(users secret) *secretUsers {
	c.t.Helper()
	s, err := c.tryPod(0, users)
	c.must(err)
	return s
}

func (c *userCluster) mount(s *secretUsers, users secret) secret {
	all := secret{"broker": "b"}
	maps.Copy(all, users)
	writeFiles(c.t, filepath.Join(s.pod.Dirs.Mounts, "users"), all)
	return all
}

// change gives a running pod a new copy of the Secret.
func (c *userCluster) change(s *secretUsers, users secret) error {
	c.mount(s, users)
	return s.update(c.t.Context())
}

// add does what "gracchus user add" does.
func (c *userCluster) add(name, password string, mechanisms ...string) {
	c.t.Helper()
	users, err := offline.OpenUsers(c.t.Context(), c.settings, true, slog.New(slog.DiscardHandler))
	c.must(err)
	for _, mechanism := range mechanisms {
		_, err := users.Set(c.t.Context(), name, "SCRAM-SHA-"+mechanism, password, 4096)
		c.must(err)
	}
	c.must(users.Close(c.t.Context()))
}

// expect checks which users have a password for any mechanism.
func (c *userCluster) expect(want string) {
	c.t.Helper()
	users, err := offline.OpenUsers(c.t.Context(), c.settings, false, slog.New(slog.DiscardHandler))
	c.must(err)
	all, err := users.All(c.t.Context())
	c.must(errors.Join(err, users.Close(c.t.Context())))
	var names []string
	for _, user := range all {
		names = append(names, user.Name)
	}
	if got := strings.Join(slices.Compact(names), " "); got != want {
		c.t.Fatalf("the users are %q, want %q", got, want)
	}
}

// startBroker returns a function that authenticates, and one that stops the broker.
func (c *userCluster) startBroker() (login func(user, password string) error, stop func()) {
	b, err := broker.New(c.settings, broker.HostEnv(slog.New(slog.DiscardHandler)))
	c.must(err)
	c.must(b.Start(c.t.Context()))
	stop = sync.OnceFunc(func() { c.must(b.Stop(context.Background())) })
	c.t.Cleanup(stop)
	return func(user, password string) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Info().Endpoints[0].Address()), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
		c.must(err)
		defer client.Close()
		return client.Ping(c.t.Context())
	}, stop
}

func (c *userCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func TestUserLeavesTheSecretWhileBrokersAreStopped(t *testing.T) {
	c := newUserCluster(t)
	c.pod(secret{"admin": "a", "changed": "c", "stays": "old"})
	c.add("own", "o", "256", "512")
	c.add("changed", "by hand", "512")
	_, err := c.tryPod(100, secret{"neighbour": "n"}) // of another release
	c.must(err)

	c.pod(secret{"stays": "new"})
	c.expect("broker neighbour own stays")
	login, _ := c.startBroker()
	c.must(errors.Join(login("own", "o"), login("stays", "new")))
	if err := login("admin", "a"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("the removed user gets %v", err)
	}
}

func TestStoredUsersWithoutMarks(t *testing.T) {
	c := newUserCluster(t)
	for _, name := range []string{"broker", "admin", "alice"} { // as gracchus.scram.users has stored them
		c.add(name, name[:1], "256", "512")
	}
	c.pod(secret{"alice": "a"})
	if log := c.log.String(); strings.Count(log, "level=WARN") != 1 || !strings.Contains(log, `gracchus user delete" user=admin`) {
		t.Errorf("the log must warn of admin:\n%s", log)
	}
	c.pod(nil)
	c.expect("admin broker")
}

func TestRunningPodsFollowTheSecret(t *testing.T) {
	c := newUserCluster(t)
	before, after := secret{"admin": "a", "bob": "1"}, secret{"bob": "2", "eve": "e"}
	first, slow := c.pod(before), c.pod(before)
	login, _ := c.startBroker()
	c.add("admin", "no mark", "256")
	c.must(c.change(first, after))
	c.expect("bob broker eve")
	poll.UntilNil(t, "the last user can log in", func() error { return login("eve", "e") }) // the broker reads the changes in their order
	if c.must(login("bob", "2")); login("admin", "a") == nil {
		t.Error("the removed user can authenticate")
	}

	// A pod restarts with the old Secret. Each of the two pods can correct that alone.
	stale := c.pod(before)
	c.must(c.change(stale, after))
	c.expect("bob broker eve")
	c.pod(secret{"admin": "a", "bob": "2", "eve": "e"})
	first.checkedAt = first.checkedAt.Add(-recheckInterval)
	c.must(first.update(t.Context()))
	c.expect("bob broker eve")

	// Somebody uses the name again, before the last pod has seen that it left the Secret.
	c.add("admin", "by hand", "512")
	c.must(c.change(slow, after))
	first.checkedAt = first.checkedAt.Add(-recheckInterval)
	c.must(first.update(t.Context()))
	c.expect("admin bob broker eve")

	if err := c.change(first, secret{"broker": ""}); err == nil {
		t.Error("a damaged Secret is accepted")
	}
	c.expect("admin bob broker eve")
	if err := c.change(first, secret{"broker": "new", "bob": "2"}); !errors.Is(err, errOwnPasswordChanged) {
		t.Errorf("a new password of the brokers gives %v", err)
	}
	c.expect("admin bob broker")
	c.must(login("broker", "b"))
}

func TestFailedChangeIsRepeated(t *testing.T) {
	c := newUserCluster(t)
	w := secretWatcher{users: c.pod(secret{"alice": "a"})}
	w.pod, w.logger = w.users.pod, w.users.logger
	c.mount(w.users, secret{"bob": "b"})
	w.users.pod.Dirs.Run = t.TempDir() // without settings
	w.check(t.Context())
	w.check(t.Context())
	if refused := w.refused(); len(refused) != 1 || refused[0].Value != "auth.secret" {
		t.Errorf("doctor gets %v", refused)
	}
	w.users.pod.Dirs.Run = c.run
	w.check(t.Context())
	if refused := w.refused(); refused != nil {
		t.Errorf("after the change, doctor gets %v", refused)
	}
	c.expect("bob broker")
	if strings.Count(c.log.String(), "level=ERROR") != 1 {
		t.Errorf("the log must have the error once:\n%s", &c.log)
	}
}

func TestNewPasswordOfTheBrokersNeedsAFullStop(t *testing.T) {
	c := newUserCluster(t)
	c.pod(nil)
	login, stop := c.startBroker()
	_, err := c.tryPod(1, nil)
	c.must(err)
	if _, err := c.tryPod(1, secret{"broker": "new"}); !errors.Is(err, errOwnPasswordChanged) {
		t.Errorf("beside a running broker, the pod gets %v", err)
	}
	c.must(login("broker", "b"))
	stop()
	_, err = c.tryPod(1, secret{"broker": "new"})
	c.must(err)
}

func TestPodLeavesAnotherClusterAlone(t *testing.T) {
	c := newUserCluster(t)
	c.pod(secret{"alice": "a"})
	c.must(os.WriteFile(filepath.Join(c.data, "meta.properties"), []byte("version=0\nbroker.id=0\ncluster.id=other\n"), 0o600))
	if _, err := c.tryPod(0, nil); !strings.Contains(fmt.Sprint(err), "belong to cluster other") {
		t.Errorf("the pod gets %v", err)
	}
	c.expect("alice broker")
}
