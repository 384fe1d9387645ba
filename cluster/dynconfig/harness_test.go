package dynconfig_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkmetatest"
)

// testCluster is a ZooKeeper with the nodes of a cluster whose controller is broker 1.
type testCluster struct {
	*testing.T
	ctx      context.Context
	zk       *zkmeta.Client
	settings *config.Settings
	dial     zkmetatest.Dial
}

// withTestCluster runs a test with a cluster in a synctest bubble.
func withTestCluster(t *testing.T, properties map[string]string, test func(c *testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{T: t, ctx: context.Background(), dial: zkmetatest.Embedded(t).Dial, settings: parse(t, properties)}
		s := c.connect()
		defer s.Stop(c.ctx)
		c.zk = zkmeta.New(s)
		c.ok(c.zk.Cluster.EnsurePaths(c.ctx))
		controller, err := zkmeta.ControllerRegistration{BrokerID: 1, KRaftEpoch: -1}.Encode()
		c.ok(err)
		_, err = s.Do1(c.ctx, 0, session.Create(zkmeta.ControllerPath, controller, session.Persistent))
		c.ok(err)
		test(c)
	})
}

func parse(t *testing.T, properties map[string]string) *config.Settings {
	t.Helper()
	all := map[string]string{"zookeeper.connect": "embedded", "broker.id": "1"}
	for name, value := range properties {
		all[name] = value
	}
	settings, _, err := config.Parse(all)
	if err != nil {
		t.Fatal(err)
	}
	return settings
}

func (c *testCluster) ok(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *testCluster) connect() *session.Client {
	c.Helper()
	s, err := session.New(session.Config{Servers: []string{"zookeeper:2181"}, SessionTimeout: 10 * time.Second, MaxInFlight: 1000, Dial: c.dial})
	c.ok(err)
	c.ok(s.Start(c.ctx))
	return s
}

// set writes a configuration and notifies the brokers.
func (c *testCluster) set(entity zkmeta.ConfigEntity, values map[string]string) {
	c.Helper()
	c.ok(c.zk.Configs.Set(c.ctx, entity, values))
	c.ok(c.zk.Configs.Notify(c.ctx, entity))
}

// write writes data into the znode of a configuration, as a user might, and notifies the
// brokers.
func (c *testCluster) write(entity zkmeta.ConfigEntity, data string) {
	c.Helper()
	zk := c.zk.Session()
	_, err := zk.Do1(c.ctx, 0, session.Create(entity.Path(), []byte(data), session.Persistent))
	if errors.Is(err, session.ErrNodeExists) {
		_, err = zk.Do1(c.ctx, 0, session.Set(entity.Path(), []byte(data), session.AnyVersion))
	}
	c.ok(err)
	c.ok(c.zk.Configs.Notify(c.ctx, entity))
}
