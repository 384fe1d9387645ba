package brokertest_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/brokertest"
)

// With broker.rack=, Kafka registers a rack with the name "". Clients learn it from ZooKeeper's
// registration by way of the controller.
func TestEmptyRack(t *testing.T) {
	c := brokertest.Start(t, brokertest.Brokers(2), brokertest.Property("broker.rack", ""), brokertest.Topic("t", 2))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	if err != nil || len(metadata.Brokers) != 2 {
		t.Fatalf("metadata %+v, error %v", metadata, err)
	}
	for _, b := range metadata.Brokers {
		if b.Rack == nil || *b.Rack != "" {
			t.Errorf("broker %d has the rack %v, want an empty name", b.NodeID, b.Rack)
		}
	}
}
