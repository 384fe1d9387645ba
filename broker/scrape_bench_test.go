package broker_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/broker/web"
)

// BenchmarkScrape reads the metrics of a broker with 10,000 partitions, with a producer beside it. It
// reports how long a produce takes meanwhile.
func BenchmarkScrape(b *testing.B) {
	const topics, partitions = 20, 500
	h := simulator.NewHost()
	broker := h.Start(b, nil)
	defer simulator.Stop(b, broker)
	broker.Parts().Metrics.Add(web.WriteProcess)
	c := h.Client(b, kgo.ProducerLinger(0))
	defer c.Close()
	for i := range topics {
		simulator.CreateTopic(b, c, fmt.Sprint("orders-", i), partitions, nil)
	}

	produce := func(i int) {
		record := &kgo.Record{Topic: fmt.Sprint("orders-", i%topics), Partition: int32(i % partitions), Value: []byte("x")}
		if err := c.ProduceSync(b.Context(), record).FirstErr(); err != nil {
			b.Error(err)
		}
	}
	for i := range topics {
		produce(i) // the client reads metadata
	}
	done, ended := make(chan struct{}), make(chan []time.Duration)
	go func() {
		var took []time.Duration
		defer func() { ended <- took }()
		for i := 0; ; i++ {
			select {
			case <-done:
				return
			default:
			}
			begun := time.Now()
			produce(i)
			took = append(took, time.Since(begun))
		}
	}()
	var all bytes.Buffer
	for b.Loop() {
		all.Reset()
		if err := broker.Parts().Metrics.Write(&all); err != nil {
			b.Fatal(err)
		}
	}
	close(done)
	took := <-ended
	slices.Sort(took)
	b.ReportMetric(float64(bytes.Count(all.Bytes(), []byte("\n"))), "lines")
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms/produce")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "ms/99%-produce")
	b.ReportMetric(took[len(took)-1].Seconds()*1000, "ms/slowest-produce")
}
