package broker_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/config"
)

// This program runs a broker with the embedded ZooKeeper on a free port, and produces a record.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "gracchus")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	settings, _, err := config.Parse(map[string]string{
		"zookeeper.connect": "embedded",
		"listeners":         "PLAINTEXT://127.0.0.1:0",
		"log.dirs":          dir,
		"metrics.listener":  "off",
	})
	if err != nil {
		log.Fatal(err)
	}
	b, err := broker.New(settings, broker.HostEnv(slog.New(slog.DiscardHandler)))
	if err != nil {
		log.Fatal(err)
	}
	if err := b.Start(ctx); err != nil {
		log.Fatal(err)
	}
	defer b.Stop(ctx)

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Info().Endpoints[0].Address()), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	record, err := client.ProduceSync(ctx, &kgo.Record{Topic: "greetings", Value: []byte("hello")}).First()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(record.Topic, "offset", record.Offset)
	// Output: greetings offset 0
}
