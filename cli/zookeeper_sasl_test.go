package cli

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config"
)

func TestCommandsSayHowToAuthenticateToZooKeeper(t *testing.T) {
	t.Chdir(t.TempDir())
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte(`
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_broker="secret"; };
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="broker" password="secret"; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+jaas+" -Dzookeeper.sessionRequireClientSASLAuth=true")
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	embedded, _, err := config.Parse(map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "log.dirs": t.TempDir(), "gracchus.log.reserve.bytes": "0",
		"metrics.listener": "off", "zookeeper.connect": "embedded", "gracchus.zookeeper.listen": address,
	})
	if err != nil {
		t.Fatal(err)
	}
	env := broker.HostEnv(slog.New(slog.DiscardHandler))
	listen := env.Listen
	env.Listen = func(ctx context.Context, wanted string) (net.Listener, error) {
		if wanted == address {
			return free, nil
		}
		return listen(ctx, wanted)
	}
	b, err := broker.New(embedded, env)
	if err == nil {
		err = b.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	t.Setenv(connect.ServersVariable, b.Info().Endpoints[0].Address())
	settings := " --override listeners=PLAINTEXT://127.0.0.1:0 --override metrics.listener=off --override log.dirs=data" +
		" --override gracchus.log.reserve.bytes=0 --override zookeeper.connect=" + address
	succeedLine(t, "secret\n", "user add ada"+settings)

	t.Setenv("KAFKA_OPTS", "")
	for command, args := range map[string]string{
		"user add ada": settings, "user list": settings, "backup backup.json": settings, "doctor": settings, "start": settings,
		"check-migration": " --zookeeper " + address,
	} {
		for _, chroot := range []string{"", "/cluster"} {
			got := run(t, "secret\n", strings.Fields(command+args+chroot)...)
			said := got.out + got.err
			if got.code == 0 || command != "doctor" && got.code != exit.Failed ||
				strings.Count(said, "KAFKA_OPTS=-Djava.security.auth.login.config=") != 1 || strings.Contains(said, "session closed") {
				t.Errorf("%s with the chroot %q: %+v", command, chroot, got)
			}
		}
	}
}
