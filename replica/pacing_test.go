package replica

import (
	"testing"
	"testing/synctest"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
)

func TestOwnTopicsAreNoProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, topic := range []string{"orders", remoteconfig.MetadataTopicName, "__consumer_offsets"} {
			p := Partition{shared: &shared{producers: new(pacing.Producers)}, internal: topic == "__consumer_offsets"}
			p.tp.Topic = topic
			p.shared.noteProducer(&p)
			if got := p.shared.producers.Active(); got != (topic == "orders") {
				t.Errorf("active is %v after a write to %s", got, topic)
			}
		}
	})
}
