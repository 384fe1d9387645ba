// Command worker takes jobs from the queue "workers". docs/queues.md creates that queue.
//
// A job fails if its text has the word "broken". BROKERS names other brokers than 127.0.0.1:9092.
package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	brokers := strings.Split(cmp.Or(os.Getenv("BROKERS"), "127.0.0.1:9092"), ",")

	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		for job := range fetches.RecordsAll() {
			if err := work(job); err != nil {
				job.Ack(kgo.AckRelease) // it comes again after a wait, or becomes a dead letter
			} else {
				job.Ack(kgo.AckAccept)
			}
		}
	}
}

func work(job *kgo.Record) error {
	if bytes.Contains(job.Value, []byte("broken")) {
		fmt.Printf("failed %s, delivery %d\n", job.Value, job.DeliveryCount())
		return errors.New("the job is broken")
	}
	fmt.Printf("done %s\n", job.Value)
	return nil
}
