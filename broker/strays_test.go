package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// A topic that ZooKeeper does not know has no configuration. Reading it again must not bring the defaults.
func TestUnknownTopicKeepsRecordsAfterReload(t *testing.T) {
	brief := map[string]string{"log.retention.ms": "10000", "log.retention.check.interval.ms": "1000"}
	synctest.Test(t, func(t *testing.T) {
		h := newHost()
		b := h.start(t, brief)
		c := h.client(t)
		createTopic(t, c, "t", 1, map[string]string{"retention.ms": "-1"})
		produce(t, c, "t", 1, "kept")
		c.Close()
		for _, path := range []string{"/brokers/topics/t/partitions/0/state", "/brokers/topics/t/partitions/0", "/brokers/topics/t/partitions", "/brokers/topics/t", "/config/topics/t"} {
			if _, err := b.parts.zk.Session().Do1(t.Context(), 0, session.Delete(path, session.AnyVersion)); err != nil {
				t.Fatal(err)
			}
		}
		stop(t, b)

		b = h.start(t, brief)
		defer stop(t, b)
		b.parts.configs.Watcher().Reload("t") // as each start in a restored cluster does
		time.Sleep(2 * time.Minute)
		if log, here := b.parts.store.Log(protocol.TopicPartition{Topic: "t"}); !here || log.StartOffset() != 0 || log.EndOffset() != 1 {
			t.Error("the record is deleted")
		}
	})
}
