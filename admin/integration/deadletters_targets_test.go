package integration

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/deadletters"
)

// create creates the topic other, and returns a function that makes resenders for it.
func (o *office) create(setting, value string) func(execute bool) *deadletters.Resender {
	_, err := kadm.NewClient(o.cl.Client).CreateTopic(o.t.Context(), 1, 1, map[string]*string{setting: &value}, "other")
	o.must(err)
	o.post(&kgo.Record{Topic: "other", Key: []byte("first"), Value: []byte("first")}) // waits for the leader
	return func(execute bool) *deadletters.Resender {
		r := o.resender(execute)
		r.Targets.Add("other", 0)
		return r
	}
}

func TestLetterDoesNotReplaceANewerValue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		resender := o.create("cleanup.policy", "compact")
		for i, value := range []string{"a1", "b1", "c1", "d1"} {
			l := letter(fmt.Sprint("other:0:", i+1), value)
			l.Key = []byte(value[:1])
			o.post(&kgo.Record{Topic: "other", Key: l.Key, Value: l.Value}, l)
		}
		o.post(&kgo.Record{Topic: "other", Key: []byte("b"), Value: []byte("b2")}, &kgo.Record{Topic: "other", Key: []byte("d")})
		o.must(resender(false).Run(t.Context()))
		o.wantOutcomes("0 sent", "1 superseded", "2 sent", "3 superseded")

		if stopped, ok := errors.AsType[*deadletters.StoppedError](resender(true).Run(t.Context())); !ok || stopped.Offset != 1 {
			t.Errorf("the run has stopped at %v, want offset 1", stopped)
		}
		r := resender(true)
		r.Skip, r.Max = []deadletters.Outcome{deadletters.Superseded}, 1
		o.must(r.Run(t.Context()))
		o.wantOutcomes("1 superseded", "2 sent")
		r = resender(true)
		r.SendSuperseded = true
		o.must(r.Run(t.Context()))
		o.wantRecords("other", 0, true, "first", "a1", "b1", "c1", "d1", "b2", "", "a1 dlq:0:0", "c1 dlq:0:2", "d1 dlq:0:3")
	})
}

func TestRecordsThatHaveJustFittedAreSentBack(t *testing.T) {
	t.Parallel()
	const limit, overhead = 10_000, 72 // of a batch with one record
	o := newRealOffice(t)
	resender := o.create("max.message.bytes", fmt.Sprint(limit))
	random := func(name string, size int) string {
		b := make([]byte, size-10)
		rand.Read(b)
		return fmt.Sprintf("%-10s%s", name, b)
	}
	values := []string{
		random("a", 4000), random("b", 4000), random("c", 4000), // not in one batch
		"gzip      " + hex.EncodeToString([]byte(random("", 7000))),
		random("full", limit-overhead),
		random("too large", limit),
	}
	for i, value := range values {
		o.post(letter(fmt.Sprint("other:0:", i), value))
	}
	err := resender(true).Run(t.Context())
	if stopped, ok := errors.AsType[*deadletters.StoppedError](err); !ok || stopped.Offset != 5 || !strings.Contains(err.Error(), "raise max.message.bytes") {
		t.Errorf("the run ends with %v, want a stop at offset 5", err)
	}
	o.wantRecords("other", 0, false, "first", "a          dlq:0:0", "b          dlq:0:1", "c          dlq:0:2", "gzip       dlq:0:3", "full      ")
}

func TestOnlyCommittedValuesSupersedeALetter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		resender := o.create("cleanup.policy", "compact")
		producer := o.connect(kgo.TransactionalID("writer"))
		write := func(keys ...string) (letters []*kgo.Record) {
			o.must(producer.BeginTransaction())
			for _, key := range keys {
				r, err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "other", Key: []byte(key), Value: []byte(key)}).First()
				o.must(err)
				l := letter(fmt.Sprint("other:0:", r.Offset), key)
				l.Key = r.Key
				letters = append(letters, l)
			}
			return letters
		}
		o.post(write("aborted later", "committed later", "open later")...)
		o.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		o.post(write("aborted later", "aborted itself")[1])
		o.must(producer.EndTransaction(t.Context(), kgo.TryAbort))
		write("committed later")
		o.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		o.post(write("open later", "open itself")[1])

		o.must(resender(false).Run(t.Context()))
		o.wantOutcomes("0 sent", "1 superseded", "2 undecided", "3 sent", "4 sent")
		r := resender(true)
		r.Skip = []deadletters.Outcome{deadletters.Superseded}
		if stopped, ok := errors.AsType[*deadletters.StoppedError](r.Run(t.Context())); !ok || stopped.Offset != 2 || !strings.Contains(stopped.Error(), "open transaction") {
			t.Errorf("the run has stopped with %v, want offset 2", stopped)
		}
	})
}

func TestLetterWithoutKeyBlocksNoOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		resender := o.create("cleanup.policy", "compact")
		o.post(letter("other:0:1", "no key"), letter("jobs:0:0", "a"))
		for _, execute := range []bool{false, true} {
			o.must(resender(execute).Run(t.Context()))
			o.wantOutcomes("0 no-key", "1 sent")
		}
		o.wantRecords("jobs", 0, false, "a dlq:0:1")
	})
}
