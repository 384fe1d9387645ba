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

func TestGapMakesEachEarlierIDOutdatedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := func(id string, producerID int64) record.Batch {
			v := logValue{producerID: producerID, state: CompleteCommit, timeoutMS: 60000, updateMS: time.Now().UnixMilli()}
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
		earlier := idIn(1)
		first := load([]record.Batch{state(earlier, 1), record.Gap(100_000), state("later", 2)})
		first.stop()
		second := load(first.log.Batches(1))
		defer second.stop()
		if !slices.Equal(reported, []string{earlier}) {
			t.Errorf("the two loads have reported %q", reported)
		}
		if p := <-second.init(fromNothing(earlier)); p.Err != nil || p.ProducerID == 1 {
			t.Errorf("the next producer of the earlier id got %+v, want a new producer id", p)
		}
	})
}
