package integration

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
)

func TestFiltersSendEachLetterOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		begin := time.Now().Add(-time.Hour)
		post := func(offset int, key string) {
			l := letter(fmt.Sprint("jobs:0:", offset), "job")
			l.Key, l.Timestamp = []byte(key), begin.Add(time.Duration(offset)*time.Minute)
			o.post(l)
		}
		for offset, key := range []string{"a", "b", "a", "c", "c", "c", "c", "b"} {
			post(offset, key)
		}
		run := func(f deadletters.Filter, most int64, want ...string) {
			t.Helper()
			r := o.resender(true)
			r.Filter, r.Max = f, most
			o.must(r.Run(t.Context()))
			o.wantOutcomes(want...)
		}
		a := deadletters.Filter{Key: []byte("a")}
		run(deadletters.Filter{Partition: new(int32(1))}, 0)
		run(a, 1, "0 sent")
		run(a, 0, "2 sent")
		run(a, 0)
		run(deadletters.Filter{FromOffset: new(int64(2)), ToOffset: new(int64(3))}, 0, "3 sent")
		run(deadletters.Filter{Since: begin.Add(5 * time.Minute), Before: begin.Add(6 * time.Minute)}, 0, "5 sent")
		post(8, "a")
		run(deadletters.Filter{}, 1, "1 sent")
		run(deadletters.Filter{}, 0, "4 sent", "6 sent", "7 sent", "8 sent")
		if got := o.read("jobs", 0, false); len(got) != 9 {
			t.Errorf("the topic has %q, want 9 records", got)
		}
		o.wantCount(0)
	})
}

func TestTooManyFilters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		for i := range 100 {
			o.post(letter(fmt.Sprint("jobs:0:", i), "job"))
		}
		r := o.resender(true)
		var err error
		for i := int64(0); i < 100 && err == nil; i++ {
			r.Filter = deadletters.Filter{FromOffset: &i, ToOffset: &i}
			err = r.Run(t.Context())
		}
		if !errors.Is(err, deadletters.ErrTooManyFilters) || len(o.outcomes) < 50 {
			t.Fatalf("after %d runs: %v", len(o.outcomes), err)
		}
		o.must(o.resender(true).Run(t.Context()))
		if got := o.read("jobs", 0, false); len(got) != 100 {
			t.Errorf("the topic has %d records, want 100", len(got))
		}
	})
}
