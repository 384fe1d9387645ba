// Package single has the scenarios with one broker and ordinary topics.
package single

import (
	"slices"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

func produceLoads() []workload.Records {
	var all []workload.Records
	for _, record := range []int{1 << 10, 100} {
		for _, batch := range []int{workload.SmallBatch, 1 << 20} {
			for _, acks := range []string{"all", "1"} {
				all = append(all, workload.Records{Record: record, Batch: batch, Codec: "none", Acks: acks})
			}
		}
	}
	for _, batch := range []int{workload.SmallBatch, 1 << 20} {
		for _, codec := range []string{"gzip", "snappy", "lz4", "zstd"} {
			all = append(all, workload.Records{Record: 1 << 10, Batch: batch, Codec: codec, Acks: "all"})
		}
	}
	return all
}

// ProduceScenario measures the processor time of producing. Loads with a codec are measured
// with both kinds of validation.
func ProduceScenario(b *runner.Bench) error {
	f, err := workload.StartWithFloor(b, results.OursFull)
	if err != nil {
		return err
	}
	loads := runner.Some(b.Scale, produceLoads())
	for i, l := range loads {
		if l.Bytes = b.Scale.Bytes(l.Batch); l.Codec != "none" {
			l.Bytes = b.Scale.SmallBatches // the client is slow
		}
		b.Progress.At(i, len(loads), l.String())
		subjects := b.Brokers
		if l.Codec != "none" {
			subjects = slices.Concat(b.Brokers[:1], []string{results.OursFull}, b.Brokers[1:])
		}
		var last workload.Traffic // the floor must handle the same traffic
		var turns []runner.Turn
		for _, subject := range subjects {
			turns = append(turns, runner.Turn{Subject: subject, Measure: func() (values results.Values, err error) {
				values, last, err = workload.ProduceOnce(b, b.Running[subject], l)
				return values, err
			}})
		}
		turns = append(turns, runner.Turn{Subject: results.Floor, Measure: func() (results.Values, error) {
			return workload.WriteAtFloor(f, last, f.Write)
		}})
		if err := workload.MeasureBytes(b, l.String(), l.Bytes, turns); err != nil {
			return err
		}
	}
	return nil
}

// ProduceCell names the cell of a load with records of 1 KiB.
func ProduceCell(batch int, codec string) string {
	return workload.Records{Record: 1 << 10, Batch: batch, Codec: codec, Acks: "all"}.String()
}
