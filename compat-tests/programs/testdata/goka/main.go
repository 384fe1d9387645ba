// Command counter counts the records of the topic "input" with goka, until it gets SIGTERM. It first prints the count
// that a view has recovered, and then each new count. Its argument is the broker's address.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/IBM/sarama"
	"github.com/lovoo/goka"
	"github.com/lovoo/goka/codec"
	"github.com/lovoo/goka/storage"
)

const group goka.Group = "counter"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	brokers := os.Args[1:]

	config := goka.DefaultConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	goka.ReplaceGlobalConfig(config)
	topics := goka.NewTopicManagerConfig()
	topics.Table.Replication = 1

	graph := goka.DefineGroup(group, goka.Input("input", new(codec.String), count), goka.Persist(new(codec.Int64)))
	processor, err := goka.NewProcessor(brokers, graph, // this creates the table
		goka.WithTopicManagerBuilder(goka.TopicManagerBuilderWithTopicManagerConfig(topics)),
		goka.WithStorageBuilder(storage.DefaultBuilder("processor")))
	require("create the processor", err)
	showView(ctx, brokers)
	require("run the processor", processor.Run(ctx))
}

func count(ctx goka.Context, _ any) {
	earlier, _ := ctx.Value().(int64) // a new key has nil
	ctx.SetValue(earlier + 1)
	fmt.Println("count", earlier+1)
}

func showView(ctx context.Context, brokers []string) {
	view, err := goka.NewView(brokers, goka.GroupTable(group), new(codec.Int64), goka.WithViewStorageBuilder(storage.DefaultBuilder("view")))
	require("create the view", err)
	go func() { require("run the view", view.Run(ctx)) }()
	<-view.WaitRunning()
	value, err := view.Get("key")
	require("read the view", err)
	recovered, _ := value.(int64)
	fmt.Println("view", recovered)
}

func require(what string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", what, err)
	}
}
