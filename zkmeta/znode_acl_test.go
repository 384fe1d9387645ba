package zkmeta_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

func TestOwnerACL(t *testing.T) {
	for path, want := range map[string]string{
		"/consumers": "world 31", "/consumers/g": "auth 31, world 1", "/brokers/ids/1": "auth 31, world 1", "/kafka": "auth 31, world 1",
		"/config/users": "auth 31", "/config/users/alice": "auth 31", "/config/brokers/1": "auth 31", "/config/topics/t": "auth 31, world 1",
		"/delegation_token": "auth 31, world 1", "/delegation_token/tokens/x": "auth 31",
	} {
		var got []string
		for _, a := range zkmeta.OwnerACL(path) {
			got = append(got, a.Scheme+" "+map[int32]string{31: "31", 1: "1"}[a.Perms])
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: %v, want %s", path, got, want)
		}
	}
}

// TestCheckAccess lets brokers join a cluster whose znodes belong to the user kafka.
func TestCheckAccess(t *testing.T) {
	s := zkmetatest.Embedded(t)
	check := func(user string, acl func(string) []session.ACL) (*zkmeta.Client, error) {
		t.Helper()
		cfg := session.Config{Servers: []string{"zk:2181"}, Chroot: "/cluster", SessionTimeout: 6 * time.Second, Dial: s.Dial, ACL: acl}
		if user != "" {
			cfg.SASL = zkmetatest.SASLClient(user, user)
		}
		zk, err := session.New(cfg)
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
		c := zkmeta.New(zk)
		return c, c.Cluster.CheckAccess(t.Context())
	}
	c, err := check("kafka", zkmeta.OwnerACL)
	if err != nil {
		t.Errorf("a new cluster: %v", err)
	}
	if err := c.Cluster.EnsurePaths(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := check("kafka", nil); err != nil {
		t.Errorf("the same user: %v", err)
	}
	for _, user := range []string{"", "other"} {
		if _, err := check(user, nil); err == nil || !strings.Contains(err.Error(), "/brokers/ids belongs to sasl:kafka") {
			t.Errorf("user %q: %v", user, err)
		}
	}
	if live, _, err := c.Brokers.List(t.Context(), nil); err != nil || len(live) > 0 {
		t.Errorf("the check has left %v, %v", live, err)
	}
}

// CVE-2019-12399: nodes with passwords are not quoted in errors, which end up in logs.
func TestErrorsHaveNoSecrets(t *testing.T) {
	const data = `{"version":1,"config":{"SCRAM-SHA-256":"salt=verysecret"}`
	for _, entity := range []zkmeta.ConfigEntity{zkmeta.UserConfig("a"), zkmeta.BrokerConfig(1), zkmeta.DefaultConfig(zkmeta.BrokerEntities)} {
		if _, err := zkmeta.DecodeConfig(entity, []byte(data)); err == nil || strings.Contains(err.Error(), "verysecret") {
			t.Errorf("%v: %v", entity, err)
		}
	}
}
