package users

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newManager(t *testing.T) *Manager { return New(connect(t).Offline()) }

func connect(t *testing.T) *zkmeta.Configs {
	t.Helper()
	server := zkmetatest.Start(t)
	zk, err := session.New(session.Config{Servers: []string{"zk:1"}, Chroot: server.Chroot, SessionTimeout: 6 * time.Second, Dial: server.Dial})
	if err != nil {
		t.Fatal(err)
	}
	if err := zk.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := zk.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return zkmeta.New(zk).Configs
}

// authenticate reports whether a user can log in with a password.
func authenticate(t *testing.T, m *Manager, user string, mechanism scram.Mechanism, password string) bool {
	t.Helper()
	config, err := m.zk.Get(t.Context(), zkmeta.UserConfig(user))
	if err != nil {
		t.Fatal(err)
	}
	all := scram.NewUsers("")
	if err := all.Set(user, config); err != nil {
		t.Fatal(err)
	}
	var server sasl.Server = scram.NewServer(scram.ServerConfig{Mechanism: mechanism, Users: all})
	client := scram.NewClient(scram.ClientConfig{Mechanism: mechanism, User: user, Password: password})
	var answer []byte
	for done := false; !done; {
		token, _, err := client.Step(answer)
		if err != nil {
			t.Fatal(err)
		}
		if answer, done, err = server.Step(token); err != nil {
			return false
		}
	}
	return true
}

func TestSetAndDelete(t *testing.T) {
	m := newManager(t)
	ctx := t.Context()
	const user = "CN=a/b,O=ü"
	for i, password := range []string{"first", "second"} {
		if replaced, err := m.Set(ctx, user, scram.SHA512, password, 4096); err != nil || replaced != (i > 0) {
			t.Errorf("%s: %v, %v", password, replaced, err)
		}
	}
	if !authenticate(t, m, user, scram.SHA512, "second") || authenticate(t, m, user, scram.SHA512, "first") || authenticate(t, m, user, scram.SHA256, "second") {
		t.Error("not only the last password works")
	}
	if err := m.zk.Update(ctx, zkmeta.UserConfig(user), func(config map[string]string) error {
		config["producer_byte_rate"] = "9"
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if deleted, err := m.Delete(ctx, user, scram.Mechanisms[:]); err != nil || len(deleted) != 1 || deleted[0] != scram.SHA512 {
		t.Errorf("deleted %v, %v", deleted, err)
	}
	if config, err := m.zk.Get(ctx, zkmeta.UserConfig(user)); err != nil || !reflect.DeepEqual(config, map[string]string{"producer_byte_rate": "9"}) {
		t.Errorf("left: %v, %v", config, err)
	}
	if _, err := m.Delete(ctx, user, scram.Mechanisms[:]); !errors.Is(err, kerr.ResourceNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	found, err := m.zk.Changes().Next(ctx, session.NewWatch(func(session.WatchEvent) {}))
	if changed, _ := zkmeta.ChangedConfigs(found.Notifications); err != nil || len(changed) != 1 || changed[0] != zkmeta.UserConfig(user) {
		t.Errorf("notifications of %v, %v", changed, err)
	}
}

func upsert(user string, mechanism scram.Mechanism, iterations int32) Change {
	return Change{User: user, Mechanism: mechanism, Salt: []byte("salt"), SaltedPassword: make([]byte, 32), Iterations: iterations}
}

func remove(user string, mechanism scram.Mechanism) Change {
	return Change{User: user, Mechanism: mechanism, Delete: true}
}

func TestAlter(t *testing.T) {
	m := newManager(t)
	for _, c := range []struct {
		changes []Change
		want    string // the errors of the users
	}{
		{[]Change{upsert("a", 1, 4096), upsert("a", 2, 16384), upsert("b", 1, 4096)}, "a: <nil>, b: <nil>, "},
		{[]Change{remove("a", 1), upsert("a", 2, 4096)}, "a: <nil>, "},
		{[]Change{remove("a", 1)}, "a: Attempt to delete a user credential that does not exist, "},
		{[]Change{remove("a", 1), upsert("a", 2, 8192)}, "a: Attempt to delete a user credential that does not exist, "},
		{[]Change{remove("c", 1), upsert("b", 2, 4096)}, "c: Attempt to delete a user credential that does not exist, b: <nil>, "},
		{[]Change{upsert("a", 1, 4095), upsert("b", 1, 16385)}, "a: Too few iterations, b: Too many iterations, "},
		{[]Change{upsert("a", 0, 1), upsert("a", 1, 4096)}, "a: Unknown SCRAM mechanism, "},
		{[]Change{upsert("a", 3, 4096), upsert("a", 1, 1)}, "a: Too few iterations, "},
		{[]Change{upsert("a", 1, 1), remove("a", 3)}, "a: Too few iterations, "},
		{[]Change{upsert("", 3, 1), remove("", 1)}, ": Username must not be empty, "},
		{[]Change{upsert("a", 1, 4096), upsert("a", 1, 4096)}, "a: A user credential cannot be altered twice in the same request, "},
		{[]Change{upsert("a", 1, 4096), remove("a", 1)}, "a: A user credential cannot be altered twice in the same request, "},
		{nil, ""},
	} {
		got := ""
		for _, r := range m.Alter(t.Context(), c.changes) {
			got += fmt.Sprintf("%s: %v, ", r.User, r.Err)
		}
		if got != c.want {
			t.Errorf("%v\n got %s\nwant %s", c.changes, got, c.want)
		}
	}
	want := []User{{Name: "a", Credentials: []Credential{{scram.SHA512, 4096}}}, {Name: "b", Credentials: []Credential{{scram.SHA256, 4096}, {scram.SHA512, 4096}}}}
	if all, err := m.All(t.Context()); err != nil || !reflect.DeepEqual(all, want) {
		t.Errorf("%v, %v; want %v", all, err, want)
	}
}

func TestDescribe(t *testing.T) {
	m := newManager(t)
	ctx := t.Context()
	if _, err := m.Set(ctx, "b", scram.SHA256, "p", 5000); err != nil {
		t.Fatal(err)
	}
	for user, config := range map[string]map[string]string{"quota": {"producer_byte_rate": "1"}, "damaged": {"SCRAM-SHA-256": "secret"}} {
		if err := m.zk.Set(ctx, zkmeta.UserConfig(user), config); err != nil {
			t.Fatal(err)
		}
	}
	describe := func(users []User, err error) (text string) {
		if err != nil {
			t.Fatal(err)
		}
		for _, u := range users {
			text += fmt.Sprintf("%s %v %v; ", u.Name, u.Credentials, u.Err)
		}
		return text
	}
	const b, damaged = "b [{SCRAM-SHA-256 5000}] <nil>; ", "damaged [] the SCRAM-SHA-256 credential cannot be read: a part has no =; "
	if got := describe(m.All(ctx)); got != b+damaged {
		t.Errorf("all: %s", got)
	}
	if got, want := describe(m.Describe(ctx, []string{"quota", "b", "", "x", "x", "damaged"})),
		"quota [] Attempt to describe a user credential that does not exist: quota; "+b+" [] Username must not be empty; "+
			"x [] Cannot describe SCRAM credentials for the same user twice in a single request: x; "+damaged; got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

// Only a command may change users while there is no controller.
func TestNoController(t *testing.T) {
	online := New(connect(t))
	if _, err := online.Set(t.Context(), "a", scram.SHA256, "p", 4096); !errors.Is(err, kerr.NotController) {
		t.Error(err)
	}
}
