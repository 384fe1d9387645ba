package brokertest_test

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/brokertest"
)

// A cluster of three brokers accepts a record while one of them is stopped.
func ExampleStart() {
	t, end := exampleTest() // in a test, t is the argument of the test function
	defer end()

	kafka := brokertest.Start(t, brokertest.Brokers(3), brokertest.Topic("orders", 1))
	kafka.StopBroker(2)

	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.Addr))
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer client.Close()
	record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one grain")}).First()
	if err != nil {
		t.Fatalf("%v", err)
	}
	fmt.Println(record.Topic, "offset", record.Offset)
	// Output: orders offset 0
}
