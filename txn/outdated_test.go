package txn

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Only the records of the busy id show that the other one was idle before the gap, and compaction removes them.
func TestIdleIDStaysSparedAfterCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := func(id string, producerID int64, age time.Duration) record.Batch {
			v := logValue{producerID: producerID, state: CompleteCommit, timeoutMS: 60000, updateMS: time.Now().Add(-age).UnixMilli()}
			b := record.NewBuilder()
			b.Append(v.updateMS, appendKey(nil, id), appendValue(nil, &v))
			batch, err := b.Build()
			if err != nil {
				t.Fatal(err)
			}
			return batch
		}
		var reported []string
		load := func(batches []record.Batch) *lab {
			log := coordinatortest.New()
			for _, b := range batches {
				log.Put(1, slices.Clone(b))
			}
			l := newLab(t, log, newBrokers(), func(c *Config) {
				c.RecordLosses = func(_ context.Context, losses []replicastatus.Loss) error {
					for _, loss := range losses {
						reported = append(reported, loss.TransactionalID)
					}
					return nil
				}
			})
			l.leads(1, 5)
			synctest.Wait()
			return l
		}
		idle := idIn(1)
		first := load([]record.Batch{state(idle, 1, time.Hour), state("busy", 2, 0), record.Gap(10_000)})
		first.stop()
		second := load(slices.Delete(first.log.Batches(1), 1, 2))
		defer second.stop()
		if !slices.Equal(reported, []string{"busy"}) {
			t.Errorf("the two loads have reported %q", reported)
		}
		// A disk that loses synced records can hide later epochs even of an idle id.
		if p := <-second.init(fromNothing(idle)); p.Err != nil || p.ProducerID == 1 {
			t.Errorf("the next producer of the idle id got %+v, want a new producer id", p)
		}
	})
}
