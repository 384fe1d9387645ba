package kafkatools

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// secret is the password in the tests. No output and no error may show it.
const secret = "s3cret"

// changeUsers runs a command of Kafka that needs no command of Gracchus, and returns its output.
func changeUsers(t *testing.T, line string) (string, error) {
	t.Helper()
	var out strings.Builder
	cmd := Command(nil)
	cmd.SetContext(t.Context())
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.RunE(cmd, strings.Fields(line))
	if said := fmt.Sprint(out.String(), err); strings.Contains(said, secret) {
		t.Errorf("%s shows the password: %s", line, said)
	}
	return out.String(), err
}

func mustChangeUsers(t *testing.T, line, want string) {
	t.Helper()
	if got, err := changeUsers(t, line); err != nil || got != want {
		t.Fatalf("%s\n got %q, error %v\nwant %q", line, got, err, want)
	}
}

func mustNotChangeUsers(t *testing.T, line, says string) {
	t.Helper()
	if _, err := changeUsers(t, line); err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("%s\nerror %v, want %q", line, err, says)
	}
}

// expectUsers compares the users that a broker with this setting would have.
func expectUsers(t *testing.T, setting, want string) {
	t.Helper()
	settings, _, err := config.Load("", []string{setting})
	if err != nil {
		t.Fatal(err)
	}
	const create = true
	users, err := offline.OpenUsers(t.Context(), settings, create, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer users.Close(t.Context())
	all, err := users.All(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, u := range all {
		got = append(got, fmt.Sprint(u.Name, " ", u.Mechanism, " ", u.Iterations))
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("the users are %q, want %q", got, want)
	}
}

// emptyZooKeeper returns the address of a ZooKeeper that no broker has used.
func emptyZooKeeper(t *testing.T) string {
	t.Helper()
	server, err := zkserver.New(zkserver.Config{}, zkserver.NewMemStore())
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Stop(context.Background()) })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(listener)
	return listener.Addr().String()
}
