package integration

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

func TestTopicSettingsOfKafka44(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = "max.decompressed.message.bytes"
		c := simulator.Start(t, simulator.Property(limit, "1000"))
		cl := c.Client(kgo.ProducerBatchCompression(kgo.GzipCompression()))
		for _, topic := range []struct {
			name     string
			settings map[string]*string
			want     error
		}{
			{"inherits", map[string]*string{"remote.copy.lag.ms": new("60000"), "remote.copy.lag.bytes": new("0")}, kerr.InvalidRecord},
			{"higher", map[string]*string{limit: new("3000")}, nil},
			{"unlimited", map[string]*string{limit: new("2147483639")}, nil},
		} {
			if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, topic.settings, topic.name); err != nil {
				t.Fatal(err)
			}
			err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic.name, Value: make([]byte, 2000)}).FirstErr()
			if !errors.Is(err, topic.want) {
				t.Errorf("topic %s: a record of 2000 bytes gets %v, want %v", topic.name, err, topic.want)
			}
		}
	})
}
