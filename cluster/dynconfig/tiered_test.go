package dynconfig_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestTieredTopicsInheritNoCompaction(t *testing.T) {
	withTestCluster(t, map[string]string{"log.cleanup.policy": "compact"}, func(c *testCluster) {
		b := &dynconfig.BrokerConfigs{ZooKeeper: c.zk.Configs, Settings: c.settings, BrokerID: 1}
		policy := func(value string) []dynconfig.Op { return []dynconfig.Op{{Name: "log.cleanup.policy", Value: &value}} }
		for _, forAll := range []bool{false, true} {
			c.set(zkmeta.TopicConfig("archive"), map[string]string{"remote.storage.enable": "true"})
			c.ok(b.Alter(c.ctx, forAll, policy("delete"), false))
			for _, change := range [][]dynconfig.Op{policy("delete,compact"), nil} { // without a value, that of the file applies
				if err := b.Alter(c.ctx, forAll, change, false); !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), "archive") {
					c.Errorf("got %v, want a refusal that names the topic", err)
				}
			}
			c.set(zkmeta.TopicConfig("archive"), map[string]string{"remote.storage.enable": "true", "cleanup.policy": "delete"})
			c.ok(b.Alter(c.ctx, forAll, policy("compact"), false))
		}
	})
}

func TestDynamicStoreStopsTheStart(t *testing.T) {
	withTestCluster(t, map[string]string{"gracchus.remote.url": "file:///remote"}, func(c *testCluster) {
		const name = "rsm.config.encryption.enabled"
		c.set(zkmeta.BrokerConfig(1), map[string]string{name: "true"})
		w, err := dynconfig.NewWatcher(dynconfig.WatcherOptions{BrokerID: 1, Topic: func(string, map[string]string) {}}, c.zk.Configs, c.settings)
		c.ok(err)
		if err := w.Start(c.ctx); !errors.Is(err, dynconfig.ErrUnusable) || !strings.Contains(err.Error(), name) {
			c.Errorf("got %v, want ErrUnusable with %s", err, name)
		}
	})
}
