package topics_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// BenchmarkCreateUnderRules creates 10,000 topics. ZooKeeper is in memory and the brokers write no logs, so the rules take a larger
// share of the time than in a real cluster.
func BenchmarkCreateUnderRules(b *testing.B) {
	names := make([]string, 10_000)
	for i := range names {
		names[i] = fmt.Sprintf("team-%d.orders.events-%d", i%100, i)
	}
	for _, perRequest := range []int{10_000, 10} {
		for _, rules := range []int{0, 100} {
			b.Run(fmt.Sprintf("request=%d/rules=%d", perRequest, rules), func(b *testing.B) {
				for b.Loop() {
					b.StopTimer()
					l, stop := newTestCluster(b, zkserver.NewMemStore(), nil)
					l.storeRules(rules)
					b.StartTimer()
					for some := range slices.Chunk(names, perRequest) {
						if err := errors.Join(l.createNamed(some...)...); err != nil {
							b.Fatal(err)
						}
					}
					b.StopTimer()
					stop()
					b.StartTimer()
				}
			})
		}
	}
}

// storeRules stores n rules with three bounds each. A tenth of them cover all topics, and a third of the others begin with a wildcard.
func (l *testCluster) storeRules(n int) {
	err := l.zk.Configs.Update(l.ctx, zkmeta.DefaultConfig(zkmeta.BrokerEntities), func(values map[string]string) error {
		for i := range n {
			pattern := fmt.Sprintf(`team-%d\..*`, i)
			switch {
			case i%10 == 0:
				pattern = ".*"
			case i%3 == 0:
				pattern = fmt.Sprintf(`.*\.events-%d`, i)
			}
			for key, value := range map[string]string{
				"topics": pattern, "partitions.max": "50", "config.retention.ms.max": "604800000", "config.cleanup.policy.values": "delete",
			} {
				values[ruleconfig.Setting(fmt.Sprint("rule", i), key)] = value
			}
			values[ruleconfig.NamePattern] = `[a-z0-9-]+\.[a-z]+\.[a-z0-9-]+`
		}
		return nil
	})
	if err != nil {
		l.t.Fatal(err)
	}
}
