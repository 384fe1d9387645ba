package streamsapp

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Audit reads the input and the output of an application from their beginnings, with read_committed, and compares them.
type Audit struct {
	t      harness.TB
	app    App
	client *kgo.Client
	next   map[partition]int64 // the offsets after the records that were read
	book   *book
}

type partition struct {
	topic string
	index int32
}

// Audit returns an audit that ends with the test.
func (a App) Audit(t harness.TB) *Audit {
	t.Helper()
	client := a.client(t, kgo.ConsumeTopics(a.Input(), a.Output()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(500*time.Millisecond))
	t.Cleanup(client.Close)
	return &Audit{t: t, app: a, client: client, next: map[partition]int64{}, book: newBook()}
}

// AwaitExact waits until each record that the input has now is counted, and returns the counts. A feed may go on meanwhile.
// It fails the test if a count is left out or repeated, if a record is counted twice, or if the input lacks a counted record.
func (a *Audit) AwaitExact() map[string]int {
	a.t.Helper()
	a.readToEnd(a.app.Input())
	due := len(a.book.inputs)
	poller.UntilNil(a.t, "the input of "+a.app.ID+" is counted", func() error {
		a.readToEnd(a.app.Output())
		return a.book.checkCounted(due)
	})
	due = len(a.book.outputs)
	a.readToEnd(a.app.Input())
	if err := a.book.checkProduced(due); err != nil {
		a.t.Fatalf("%s: %v", a.app.Output(), err)
	}
	return maps.Clone(a.book.counts)
}

// readToEnd reads a topic at least up to its last stable offsets.
func (a *Audit) readToEnd(topic string) {
	a.t.Helper()
	var ends kadm.ListedOffsets
	poller.UntilNil(a.t, topic+" has ends", func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		var err error
		ends, err = kadm.NewClient(a.client).ListCommittedOffsets(ctx, topic)
		if err != nil {
			return err
		}
		return ends.Error()
	})
	poller.UntilNil(a.t, topic+" is read", func() error {
		fetchErr := a.poll()
		for index, end := range ends[topic] {
			next := a.next[partition{topic, index}]
			if next < end.Offset {
				return fmt.Errorf("partition %d is at %d of %d; error of the last fetch: %v", index, next, end.Offset, fetchErr)
			}
		}
		return nil
	})
}

// poll takes the records that have arrived.
func (a *Audit) poll() error {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	fetches := a.client.PollFetches(ctx)
	for r := range fetches.RecordsAll() {
		a.next[partition{r.Topic, r.Partition}] = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		if r.Topic == a.app.Input() {
			a.book.addInput(string(r.Key), string(r.Value))
			continue
		}
		if err := a.book.addOutput(string(r.Key), string(r.Value)); err != nil {
			a.t.Fatalf("offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, err)
		}
	}
	return fetches.Err()
}
