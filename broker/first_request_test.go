package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// On a fresh broker, the request that creates a topic succeeds, and so does the client's next one.
// Clients pause for up to a second after "not available".
func TestFirstRequestsSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		defer simulator.Stop(t, h.Start(t, map[string]string{"num.partitions": "3", "offsets.topic.num.partitions": "5", "transaction.state.log.num.partitions": "5"}))
		c := h.Client(t)
		defer c.Close()
		send := func(req kmsg.Request) kmsg.Response {
			t.Helper()
			resp, err := c.SeedBrokers()[0].Request(t.Context(), req)
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		expectOK := func(what string, code int16) {
			t.Helper()
			if code != 0 {
				t.Fatalf("%s: error code %d", what, code)
			}
		}

		metadata := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("a")}, {Topic: new("b")}}}
		for _, topic := range send(metadata).(*kmsg.MetadataResponse).Topics {
			expectOK("Metadata", topic.ErrorCode)
			if len(topic.Partitions) != 3 || topic.Partitions[2].Leader != 1 {
				t.Errorf("topic %s has the partitions %+v, want three with leaders", *topic.Topic, topic.Partitions)
			}
		}

		find := &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{"x"}}
		expectOK("FindCoordinator", send(find).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode)
		init := kmsg.NewPtrInitProducerIDRequest()
		init.TransactionalID, init.TransactionTimeoutMillis = new("x"), 60_000
		producer := send(init).(*kmsg.InitProducerIDResponse)
		expectOK("InitProducerId", producer.ErrorCode)

		// This request creates __consumer_offsets.
		add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Group: "g"}
		expectOK("AddOffsetsToTxn", send(add).(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
		expectOK("ListGroups", send(kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse).ErrorCode)
	})
}
