package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

func TestProducerMonitorIgnoresUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m producerMonitor
		for _, topic := range []string{"orders", remoteconfig.MetadataTopicName, "orders"} {
			m.noteAppend(topic)
			for range 2 {
				if got := m.active(); got != (topic == "orders") {
					t.Errorf("active is %v after a write to %s", got, topic)
				}
			}
			time.Sleep(producerCheckInterval)
		}
	})
}
