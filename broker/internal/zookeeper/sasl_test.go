package zookeeper

import (
	"testing"

	"github.com/gracchus-mq/gracchus/config"
)

func TestServerPrincipal(t *testing.T) {
	for principal, want := range map[string]string{
		"": "zk server.example.com", "zookeeper/alias.example.com": "zookeeper alias.example.com", "zookeeper/alias.example.com@FAR.NET": "zookeeper alias.example.com",
	} {
		cfg := &config.ZooKeeperLogin{Kerberos: &config.Kerberos{Service: "zk"}, Principal: principal}
		if service, host := serverPrincipal(t.Context(), cfg, "server.example.com:2181", "127.0.0.1:2181"); service+" "+host != want {
			t.Errorf("with %q: %s %s, want %s", principal, service, host, want)
		}
	}
}
