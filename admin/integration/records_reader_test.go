package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cli/client"
)

const (
	readPartitions = 6
	readRecords    = 2400
)

// fill writes records of 5 kB, so that a partition needs several fetches.
func fill(t *testing.T, cfg *client.Config) {
	t.Helper()
	cl, err := cfg.Connect(t.Context(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var records []*kgo.Record
	for i := range readRecords {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % readPartitions), Value: fmt.Appendf(nil, "%05d%s", i, strings.Repeat("x", 5000))})
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// A reader gets each record once and in order, also if a broker stops and others take over its partitions.
func TestReaderFollowsLeaders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := simulator.Start(t, simulator.Brokers(3), simulator.Topic("orders", readPartitions))
		cfg, err := client.Load(strings.Join(c.Addresses(), ","), "")
		if err != nil {
			t.Fatal(err)
		}
		cfg.DialTCP = c.Clients.Dial
		fill(t, cfg)
		cl, err := cfg.Connect(t.Context(), records.ReaderOptions()...)
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		var spans []records.Span
		for p := range int32(readPartitions) {
			spans = append(spans, records.Span{Topic: "orders", Partition: p, End: readRecords / readPartitions})
		}
		var next [readPartitions]int64
		stopped := false
		reader := records.Reader{Client: cl.Client}
		err = reader.Read(t.Context(), spans, func(records []*kgo.Record) error {
			for _, r := range records {
				if want := fmt.Sprintf("%05d", next[r.Partition]*readPartitions+int64(r.Partition)); r.Offset != next[r.Partition] || string(r.Value[:5]) != want {
					return fmt.Errorf("partition %d: %s at offset %d, want %s at %d", r.Partition, r.Value[:5], r.Offset, want, next[r.Partition])
				}
				next[r.Partition]++
			}
			if !stopped {
				stopped = true
				c.StopBroker(2)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for p, n := range next {
			if n != readRecords/readPartitions {
				t.Errorf("partition %d: %d records, want %d", p, n, readRecords/readPartitions)
			}
		}
		enough := errors.New("enough")
		if err := reader.Read(t.Context(), spans, func([]*kgo.Record) error { return enough }); !errors.Is(err, enough) {
			t.Errorf("the error of the caller is lost: %v", err)
		}
	})
}
