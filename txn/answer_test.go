package txn

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Each record that dooms a transaction waits for an fsync. One after the other, those of many producers would outlast the inquiry.
func TestTransactionsAreDoomedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLeader(t)
		defer l.stop()
		l.leads(0, 5)
		synctest.Wait()
		producers := map[string]InitResult{}
		for i := range 100 {
			id := fmt.Sprint("id-", i)
			p := <-l.init(fromNothing(id))
			if err := <-l.add(id, p.ProducerID, p.Epoch, "t-0"); err != nil {
				t.Fatal(err)
			}
			producers[id] = p
		}
		time.Sleep(time.Second)
		l.log.Hold(true)
		answers := make(chan *Answer, 1)
		go func() {
			answers <- l.c.Answer(t.Context(), &Inquiry{Gaps: []PartitionGap{{TP: partitionsNamed("t-0")[0]}}})
		}()
		rounds := 0
		for synctest.Wait(); len(answers) == 0 && rounds < 200; synctest.Wait() {
			l.log.Acknowledge(nil, true)
			rounds++
		}
		l.log.Hold(false)
		a := <-answers
		slices.Sort(a.Covered)
		if rounds > 4 || !slices.Equal(a.Covered, []int32{0, 1}) || len(a.Suspects) != len(producers) {
			t.Errorf("after %d rounds of writes, the answer covers %v and has %d suspects", rounds, a.Covered, len(a.Suspects))
		}
		for id, p := range producers {
			if err := <-l.end(id, p.ProducerID, p.Epoch, true); err != abortableError(false) {
				t.Fatalf("the commit of %s: %v", id, err)
			}
		}
	})
}
