package broker_test

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
)

func TestOpenZooKeeperIsFound(t *testing.T) {
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte(`
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_broker="secret"; };
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="broker" password="secret"; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	type properties = map[string]string
	var (
		withUsers  = "-Djava.security.auth.login.config=" + jaas
		required   = withUsers + " -Dzookeeper.sessionRequireClientSASLAuth=true"
		acls       = properties{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"}
		ownedNodes = properties{"zookeeper.set.acl": "true"}
		discard    = slog.New(slog.DiscardHandler)
	)
	parse := func(t *testing.T, options string, all ...properties) *config.Settings {
		t.Setenv("KAFKA_OPTS", options)
		given := properties{"broker.id": "1", "listeners": "PLAINTEXT://127.0.0.1:0", "metrics.listener": "off", "gracchus.log.reserve.bytes": "0"}
		for _, p := range all {
			maps.Copy(given, p)
		}
		settings, _, err := config.Parse(given)
		if err != nil {
			t.Fatal(err)
		}
		return settings
	}
	for name, c := range map[string]struct {
		options string
		more    properties
		open    bool
	}{
		"no credentials":          {"", nil, true},
		"optional authentication": {withUsers, nil, true},
		"required authentication": {required, nil, false},
		"protected znodes":        {withUsers, ownedNodes, false},
	} {
		t.Run(name, func(t *testing.T) {
			socket, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			address := socket.Addr().String()
			embedded := properties{"log.dirs": t.TempDir(), "zookeeper.connect": "embedded", "gracchus.zookeeper.listen": address}
			env := broker.HostEnv(discard)
			listen := env.Listen
			env.Listen = func(ctx context.Context, wanted string) (net.Listener, error) {
				if wanted == address {
					return socket, nil
				}
				return listen(ctx, wanted)
			}
			b, err := broker.New(parse(t, c.options, embedded, acls, c.more), env)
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
			external := properties{"zookeeper.connect": address}
			for what, look := range map[string]struct {
				settings *config.Settings
				open     bool
			}{
				"embedded":                      {parse(t, c.options, embedded, acls, c.more), c.open},
				"embedded, without KAFKA_OPTS":  {parse(t, "", embedded, acls), c.open},
				"external":                      {parse(t, c.options, external, acls), c.open},
				"zookeeper.set.acl is set late": {parse(t, withUsers, external, acls, ownedNodes), c.open},
				"without ACLs and users":        {parse(t, c.options, external), false},
			} {
				if c.options == "" && look.settings.Broker().ZooKeeper.Login != nil {
					continue // this ZooKeeper has no users
				}
				state, err := offline.ExamineZooKeeper(t.Context(), look.settings, discard)
				if err != nil || (state.Open == address) != look.open || !look.open && state.Open != "" {
					t.Errorf("%s: open at %q, error %v", what, state.Open, err)
				}
			}
		})
	}
}
