package txn

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol/record"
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

// A leader aborts what the answer does not call running. After one gap, that concerns each long transaction for ever.
func TestAnswerOnOpenTransactions(t *testing.T) {
	for _, logHasGap := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			log := coordinatortest.New()
			if logHasGap {
				log.Put(1, record.Gap(10_000))
			}
			l := newLab(t, log, newBrokers())
			defer l.stop()
			l.leads(1, 5)
			synctest.Wait()
			p := <-l.init(fromNothing(idIn(1)))
			if err := <-l.add(idIn(1), p.ProducerID, p.Epoch, "t-0"); err != nil {
				t.Fatal(err)
			}
			tps := partitionsNamed("t-0", "t-1")
			inquiry := &Inquiry{Open: []OpenTransaction{
				{TP: tps[0], ProducerID: p.ProducerID, Epoch: p.Epoch},
				{TP: tps[0], ProducerID: p.ProducerID, Epoch: p.Epoch + 1},
				{TP: tps[1], ProducerID: p.ProducerID, Epoch: p.Epoch},
				{TP: tps[0], ProducerID: p.ProducerID + 1},
			}}
			want := []Outcome{Running, Running, Running}
			if logHasGap {
				want = []Outcome{Running, Abort, Abort}
			}
			a := l.c.Answer(t.Context(), inquiry)
			var got []Outcome
			for _, v := range a.Verdicts {
				got = append(got, v.Outcome)
			}
			if !slices.Equal(got, want) || a.HasGap != logHasGap || !slices.Equal(a.Covered, []int32{1}) {
				t.Errorf("got %+v, want the outcomes %v", a, want)
			}

			log.Confirm = func(context.Context, int32) error { return kerr.NotLeaderForPartition }
			if a := l.c.Answer(t.Context(), inquiry); len(a.Covered)+len(a.Verdicts) > 0 {
				t.Errorf("a deposed coordinator has answered %+v", a)
			}
		})
	}
}

// A coordinator of the previous release completes no commit of a producer with flush.messages=1 until it has this answer.
func TestAnswerToARequestToSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, coordinatortest.New(), newBrokers())
		defer l.stop()
		partitions := partitionsNamed("__consumer_offsets-3")
		if got := l.c.Answer(t.Context(), &Inquiry{Sync: partitions}).Synced; !slices.Equal(got, partitions) {
			t.Errorf("the answer has %v, want %v", got, partitions)
		}
	})
}
