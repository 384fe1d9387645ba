package config_test

import (
	"fmt"
	"log"

	"github.com/gracchus-mq/gracchus/config"
)

// Parse takes Kafka's properties. The report names those that it does not know.
func ExampleParse() {
	settings, report, err := config.Parse(map[string]string{
		"zookeeper.connect": "embedded",
		"listeners":         "PLAINTEXT://127.0.0.1:9092",
		"num.partitions":    "3",
		"num.partitons":     "6",
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("partitions:", settings.Broker().Topics.NumPartitions)
	fmt.Println("unknown:", report.Unknown)
	// Output:
	// partitions: 3
	// unknown: [num.partitons]
}

// A topic has the broker's defaults, unless it overrides them.
func ExampleSettings_Topic() {
	settings, _, err := config.Parse(map[string]string{"zookeeper.connect": "embedded", "log.retention.hours": "24"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(settings.Topic(nil).RetentionMS)
	fmt.Println(settings.Topic(map[string]string{"retention.ms": "60000"}).RetentionMS)
	// Output:
	// 86400000
	// 60000
}
