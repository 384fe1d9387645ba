package cluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// outcome is the reported result of a transaction.
type outcome struct {
	role      string
	committed bool
	records   int
}

// book has the reported results of all workers' transactions, by name.
type book struct {
	mu       sync.Mutex
	outcomes map[string]outcome
	commits  map[string]int // number of committed transactions by role, and by worker
}

// note parses a line of a worker: committed or aborted, the transaction's name, and the number
// of records.
func (b *book) note(role, line string) {
	fields := strings.Fields(line)
	if len(fields) != 3 {
		return // the worker was killed while it wrote the line
	}
	n, _ := strconv.Atoi(fields[2])
	b.mu.Lock()
	defer b.mu.Unlock()
	o := outcome{role, fields[0] == "committed", n}
	b.outcomes[fields[1]] = o
	if o.committed {
		if b.commits == nil {
			b.commits = map[string]int{}
		}
		worker, _, _ := strings.Cut(fields[1], ".")
		b.commits[role]++
		b.commits[worker]++
	}
}

func (b *book) committed(roleOrWorker string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.commits[roleOrWorker]
}

func (b *book) ended() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.outcomes)
}

func (b *book) String() string {
	processed, transferred := b.committed(processing), b.committed(transferring)
	return fmt.Sprintf("%d transactions, of which %d and %d are committed", b.ended(), processed, transferred)
}

// reporter has the methods of *testing.T that the checks need.
type reporter interface {
	Helper()
	Errorf(format string, args ...any)
}

// compare compares the records of one kind of worker with the reported results.
func (b *book) compare(t reporter, role string, there []*kgo.Record) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	found := map[string]int{}
	for _, r := range there {
		found[string(r.Key)]++
	}
	for name, o := range b.outcomes {
		switch n := found[name]; {
		case o.role != role:
		case !o.committed && n > 0:
			t.Errorf("%d records of %s can be read, although it was aborted", n, name)
		case o.committed && n != o.records:
			t.Errorf("%d records of %s can be read, want %d because it was committed", n, name, o.records)
		}
	}
}

// sameAsInput checks that the output has each input record exactly once.
func sameAsInput(t reporter, input map[int32]int64, output []*kgo.Record) {
	t.Helper()
	times := map[string]int{}
	for _, r := range output {
		times[string(r.Value)]++
	}
	for p, end := range input {
		for at := range end {
			source := fmt.Sprintf("%d:%d", p, at)
			if n := times[source]; n != 1 {
				t.Errorf("record %d of partition %d is in the output %d times, want once", at, p, n)
			}
			delete(times, source)
		}
	}
	for source := range times {
		t.Errorf("record %s is in the output, but not in the input", source)
	}
}

// balance checks that the sum of the accounts is still 0, and that both halves of each transfer
// exist.
func balance(t reporter, whose string, accounts []*kgo.Record) {
	t.Helper()
	sum, halves := 0, map[string]int{}
	for _, r := range accounts {
		amount, err := strconv.Atoi(string(r.Value))
		if err != nil {
			t.Errorf("%s: %q is no amount", whose, r.Value)
		}
		sum += amount
		halves[string(r.Key)]++
	}
	if sum != 0 {
		t.Errorf("%s: the sum of all accounts is %d, want 0", whose, sum)
	}
	for name, n := range halves {
		if n != 2 {
			t.Errorf("%s: %d records of %s were read, want 2", whose, n, name)
		}
	}
}

// stableEnds waits until a topic has no open transaction. It returns the end offsets of its
// partitions.
func stableEnds(t *testing.T, c *kgo.Client, topic string) map[int32]int64 {
	t.Helper()
	admin := kadm.NewClient(c)
	var all map[int32]int64
	upTo(transactionTimeout+20*time.Second).Until(t, "no transaction is open in "+topic, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		stable, err := admin.ListCommittedOffsets(ctx, topic)
		ends, err2 := admin.ListEndOffsets(ctx, topic)
		if err != nil || err2 != nil || stable.Error() != nil || ends.Error() != nil {
			return false
		}
		all = map[int32]int64{}
		same := true
		ends.Each(func(o kadm.ListedOffset) {
			at, _ := stable.Lookup(topic, o.Partition)
			same = same && at.Offset == o.Offset
			all[o.Partition] = o.Offset
		})
		return same && len(all) == faultPartitions
	})
	return all
}

// committedReader reads a topic from its beginning with read_committed.
type committedReader struct {
	client *kgo.Client

	mu      sync.Mutex
	next    map[int32]int64
	records []*kgo.Record
}

func newCommittedReader(t *testing.T, addrs []string, topic string) *committedReader {
	from := map[int32]kgo.Offset{}
	for p := range int32(faultPartitions) {
		from[p] = kgo.NewOffset().AtStart()
	}
	return &committedReader{next: map[int32]int64{}, client: client(t, addrs,
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // control records show the reader's progress
		kgo.FetchMaxWait(200*time.Millisecond), kgo.RequestTimeoutOverhead(2*time.Second), kgo.DialTimeout(2*time.Second))}
}

// run reads until ctx ends.
func (r *committedReader) run(ctx context.Context) {
	for ctx.Err() == nil {
		r.client.PollFetches(ctx).EachRecord(r.take)
	}
}

func (r *committedReader) take(record *kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next[record.Partition] = record.Offset + 1
	if !record.Attrs.IsControl() {
		r.records = append(r.records, record)
	}
}

// reached reports whether the reader has read everything up to these offsets.
func (r *committedReader) reached(ends map[int32]int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, end := range ends {
		if r.next[p] < end {
			return false
		}
	}
	return true
}

func (r *committedReader) all() []*kgo.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.records[:len(r.records):len(r.records)]
}

// readCommitted returns all committed records of a topic. The topic must have no open
// transaction.
func readCommitted(t *testing.T, addrs []string, topic string) []*kgo.Record {
	t.Helper()
	r := newCommittedReader(t, addrs, topic)
	ends := stableEnds(t, r.client, topic)
	for ctx := within(t, time.Minute); !r.reached(ends); {
		if r.client.PollFetches(ctx).EachRecord(r.take); ctx.Err() != nil {
			t.Fatalf("%s was read only up to %v, want %v", topic, r.next, ends)
		}
	}
	return r.records
}
