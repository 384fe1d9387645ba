package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

var kraftController = session.Create(zkmeta.ControllerPath, []byte(`{"version":2,"brokerid":3000,"timestamp":"1","kraftControllerEpoch":4}`), session.Persistent)

// newBroker returns a broker that has not started, and another client of its ZooKeeper.
func newBroker(t *testing.T, metrics string) (*broker.Broker, *session.Client) {
	t.Helper()
	server := zkmetatest.Embedded(t)
	zk, err := session.New(session.Config{Servers: []string{"zk:1"}, SessionTimeout: time.Minute, Dial: server.Dial})
	must(t, err)
	must(t, zk.Start(t.Context()))
	t.Cleanup(func() { zk.Stop(context.Background()) })
	settings, _, err := config.Parse(map[string]string{
		"broker.id": "1", "zookeeper.connect": "127.0.0.1:1", "log.dirs": t.TempDir(), "gracchus.log.reserve.bytes": "0",
		"listeners": "PLAINTEXT://127.0.0.1:0", "metrics.listener": metrics, "controlled.shutdown.enable": "false",
	})
	must(t, err)
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	dial := env.Dial
	env.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == "127.0.0.1:1" {
			return server.Dial(ctx, addr)
		}
		return dial(ctx, addr)
	}
	b, err := broker.New(settings, env)
	must(t, err)
	return b, zk
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A broker does not start, and writes nothing to ZooKeeper, while a KRaft controller is in /controller.
func TestNoStartUnderKRaft(t *testing.T) {
	b, zk := newBroker(t, "off")
	_, err := zk.Do1(t.Context(), 0, kraftController)
	must(t, err)
	if err = b.Start(t.Context()); err == nil {
		b.Stop(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), "KRaft controller 3000") {
		t.Errorf("start: error %v, want one that names the KRaft controller", err)
	}
	if root, err := zk.Do1(t.Context(), 0, session.Children("/", nil)); err != nil || len(root.Children) != 2 {
		t.Errorf("ZooKeeper has %v, error %v; want only controller and zookeeper", root.Children, err)
	}
}

func TestNotReadyUnderKRaft(t *testing.T) {
	b, zk := newBroker(t, "127.0.0.1:0")
	must(t, b.Start(t.Context()))
	defer b.Stop(context.Background())
	await := func(status int, text string) {
		t.Helper()
		poll.Within(30*time.Second).UntilNil(t, "the response of /readyz", func() error {
			resp, err := http.Get(strings.TrimSuffix(b.Info().Console, "/") + "/readyz")
			must(t, err)
			body, err := io.ReadAll(resp.Body)
			must(t, errors.Join(err, resp.Body.Close()))
			if resp.StatusCode != status || !strings.Contains(string(body), text) {
				return fmt.Errorf("got %d %s, want %d and %q", resp.StatusCode, body, status, text)
			}
			return nil
		})
	}
	remove := session.Delete(zkmeta.ControllerPath, session.AnyVersion)
	_, err := zk.Do1(t.Context(), 0, session.Multi(remove, kraftController))
	must(t, err)
	await(http.StatusServiceUnavailable, "KRaft controller 3000")
	_, err = zk.Do1(t.Context(), 0, remove)
	must(t, err)
	await(http.StatusOK, "ready")
}
