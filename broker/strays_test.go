package broker_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// A topic that ZooKeeper does not know has no configuration. Reading it again must not bring the defaults.
func TestUnknownTopicKeepsRecordsAfterReload(t *testing.T) {
	brief := map[string]string{"log.retention.ms": "10000", "log.retention.check.interval.ms": "1000"}
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, brief)
		c := h.Client(t)
		simulator.CreateTopic(t, c, "t", 1, map[string]string{"retention.ms": "-1"})
		simulator.Produce(t, c, "t", 1, "kept")
		c.Close()
		for _, path := range []string{"/brokers/topics/t/partitions/0/state", "/brokers/topics/t/partitions/0", "/brokers/topics/t/partitions", "/brokers/topics/t", "/config/topics/t"} {
			if _, err := b.Parts().ZK.Session().Do1(t.Context(), 0, session.Delete(path, session.AnyVersion)); err != nil {
				t.Fatal(err)
			}
		}
		simulator.Stop(t, b)

		b = h.Start(t, brief)
		defer simulator.Stop(t, b)
		b.Parts().Configs.Watcher().Reload("t") // as each start in a restored cluster does
		time.Sleep(2 * time.Minute)
		if log, here := b.Parts().Store.Log(protocol.TopicPartition{Topic: "t"}); !here || log.StartOffset() != 0 || log.EndOffset() != 1 {
			t.Error("the record is deleted")
		}
	})
}
