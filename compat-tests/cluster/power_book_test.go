package cluster

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file has the rules of TestPowerFailures:
//
//   - What is acknowledged after a failure is in the logs. All that is in the logs reaches each group and queue.
//   - No offset is given to two records.
//   - Nobody sees a record of a transaction whose producer has not asked for the commit.
//   - No producer is fenced in two starts after a failure.
//   - Each record of the relay topic is forwarded exactly once.
//   - Nothing is lost, and no loss is reported.
//
// With gracchus.durable=false, these rules replace the last one:
//
//   - doctor warns of losses. The reports have each lost record by its offset, and each transaction that has lost a part by its id.
//   - A topic with flush.messages=1 loses nothing. A transaction that has only such topics stays whole.

// powerWrite is a transaction, or some records of a plain producer.
type powerWrite struct {
	writer        string
	transactional bool
	failures      int // how many there had been when it began
	state         writeState
	records       []powerRecord
}

type writeState int

const (
	writeHidden  writeState = iota // a transaction that is open or aborted
	writeInDoubt                   // its records may become visible
	writeDone                      // it is acknowledged, and committed if it is a transaction
)

type powerRecord struct {
	logPlace   // the offset is -1 without an acknowledgement
	key, value string
	timestamp  time.Time
}

// powerKeys is the number of different keys.
const powerKeys = 200

type logPlace struct {
	protocol.TopicPartition
	offset int64
}

func (p logPlace) String() string { return fmt.Sprintf("%s-%d at %d", p.Topic, p.Partition, p.offset) }

// powerBook has all that the writers have done.
type powerBook struct {
	mu           sync.Mutex
	failures     int
	checked      int // the failures at the last judgement
	writes       []*powerWrite
	byValue      map[string]*powerWrite
	fencedStarts map[string]int // since the last failure, by writer

	// Only the test's goroutine uses these. They have the values whose fate has its report.
	lost map[string]bool
	torn map[string]bool // the first value of each transaction
}

func newPowerBook() *powerBook {
	return &powerBook{byValue: map[string]*powerWrite{}, fencedStarts: map[string]int{}, lost: map[string]bool{}, torn: map[string]bool{}}
}

func (b *powerBook) begin(w *powerWriter) (write *powerWrite, records []*kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()
	write = &powerWrite{writer: w.name, transactional: w.transactional, failures: b.failures}
	if !w.transactional {
		write.state = writeInDoubt
	}
	for i, tp := range w.partitions {
		r := powerRecord{
			logPlace:  logPlace{TopicPartition: tp, offset: -1},
			key:       fmt.Sprint("key-", len(b.writes)%powerKeys),
			value:     fmt.Sprintf("%s/%d/%d", w.name, len(b.writes), i),
			timestamp: time.Now().Truncate(time.Millisecond),
		}
		write.records = append(write.records, r)
		sent := &kgo.Record{Topic: tp.Topic, Partition: tp.Partition, Key: []byte(r.key), Value: []byte(r.value), Timestamp: r.timestamp}
		records = append(records, sent)
		b.byValue[r.value] = write
	}
	b.writes = append(b.writes, write)
	return write, records
}

func (b *powerBook) noteResults(write *powerWrite, results kgo.ProduceResults) {
	b.mu.Lock()
	defer b.mu.Unlock()
	write.records = slices.Clone(write.records) // snapshots share the old ones
	for _, result := range results {
		if result.Err == nil {
			i := slices.IndexFunc(write.records, func(r powerRecord) bool { return r.value == string(result.Record.Value) })
			write.records[i].offset = result.Record.Offset
		}
	}
}

func (b *powerBook) setState(write *powerWrite, state writeState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	write.state = state
}

// noteError notes the end of a client that was started after this many failures.
func (b *powerBook) noteError(writer string, failures int, isFenced bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if isFenced && failures == b.failures {
		b.fencedStarts[writer]++
	}
}

func (b *powerBook) noteFailure() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failures++
	clear(b.fencedStarts)
}

func (b *powerBook) failuresSoFar() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failures
}

// isChecked reports whether the recovery from the last failure is complete.
func (b *powerBook) isChecked() bool { return b.checked == b.failuresSoFar() }

func (b *powerBook) checkFencing() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for writer, starts := range b.fencedStarts {
		if starts > 1 {
			return fmt.Errorf("%s was fenced in %d starts", writer, starts)
		}
	}
	return nil
}

// checkProgress fails until each writer has completed a write that began after the last failure.
func (b *powerBook) checkProgress(writers []*powerWriter) error {
	latest := b.snapshot().latest()
	for _, w := range writers {
		if !slices.ContainsFunc(latest, func(write powerWrite) bool { return write.writer == w.name }) {
			return fmt.Errorf("%s has completed no write", w.name)
		}
	}
	return nil
}

// checkCommitted returns a complaint for each value that must be hidden.
func (b *powerBook) checkCommitted(seenBy string, values []string) (wrong []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, value := range values {
		if write := b.byValue[value]; write == nil || write.state == writeHidden {
			wrong = append(wrong, fmt.Sprintf("%s has seen %s, which nobody has committed", seenBy, value))
		}
	}
	return wrong
}

// powerSnapshot has the writes at one time.
type powerSnapshot struct {
	failures int
	writes   []powerWrite
}

func (b *powerBook) snapshot() powerSnapshot {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := powerSnapshot{failures: b.failures}
	for _, write := range b.writes {
		s.writes = append(s.writes, *write)
	}
	return s
}

// latest returns the complete writes that began after the last failure.
func (s powerSnapshot) latest() (writes []powerWrite) {
	for _, write := range s.writes {
		if write.failures == s.failures && write.state == writeDone {
			writes = append(writes, write)
		}
	}
	return writes
}

// judge returns the complaints about the logs. They must have the latest writes, so that they have all earlier ones that have survived.
func (b *powerBook) judge(sent powerSnapshot, logs *powerLogs, reports []lossReport) []string {
	b.checked = sent.failures
	var unreported, reused, broken []string
	owners := map[logPlace]string{}
	for _, write := range sent.writes {
		for _, r := range write.records {
			if owner, isTaken := owners[r.logPlace]; isTaken && r.offset >= 0 {
				reused = append(reused, fmt.Sprintf("%s and %s were both acknowledged in %v", owner, r.value, r.logPlace))
			}
			owners[r.logPlace] = r.value
		}
		if write.failures == sent.failures {
			continue
		}
		if write.transactional {
			broken = append(broken, b.judgeTransaction(write, logs, reports)...)
		} else {
			unreported = append(unreported, b.judgeRecords(write, logs, reports)...)
		}
	}
	// A fault causes many complaints of one kind, which must not hide the others.
	few := func(wrong []string) []string { return wrong[:min(len(wrong), 4)] }
	return slices.Concat(few(b.checkCommitted("a new consumer", logs.values())), few(reused), few(unreported), few(broken), few(logs.surplusForwarded()))
}

// judgeRecords complains about each acknowledged record that is lost, unless a report has its offset.
func (b *powerBook) judgeRecords(write powerWrite, logs *powerLogs, reports []lossReport) (wrong []string) {
	for _, r := range write.records {
		if r.offset < 0 || logs.has(r) || b.lost[r.value] {
			continue
		}
		b.lost[r.value] = true
		isReported := slices.ContainsFunc(reports, func(l lossReport) bool {
			return l.Kind == "records" && l.Topic == r.Topic && l.Partition == r.Partition && l.From <= r.offset && r.offset < l.To
		})
		if !isReported {
			wrong = append(wrong, fmt.Sprintf("%s in %v is lost without a report", r.value, r.logPlace))
		}
	}
	return wrong
}

func (b *powerBook) judgeTransaction(write powerWrite, logs *powerLogs, reports []lossReport) []string {
	missing := slices.DeleteFunc(slices.Clone(write.records), logs.has)
	isAborted := len(missing) == len(write.records) && write.state != writeDone
	first := write.records[0].value
	if len(missing) == 0 || isAborted || b.torn[first] {
		return nil
	}
	b.torn[first] = true
	isSynced := !slices.ContainsFunc(write.records, func(r powerRecord) bool { return r.Topic != syncedTopic })
	if isSynced {
		return []string{fmt.Sprintf("a transaction of %s has only synced topics, but lacks %v", write.writer, missing)}
	}
	if !slices.ContainsFunc(reports, func(l lossReport) bool { return l.TransactionalID == write.writer }) {
		return []string{fmt.Sprintf("the transaction of %s lacks %v of its %d records, and no report has its id", first, missing, len(write.records))}
	}
	return nil
}

func (b *powerBook) counts() map[string]int {
	sent := b.snapshot()
	return map[string]int{
		"power failures": sent.failures, "writes": len(sent.writes),
		"lost records of the plain producer": len(b.lost), "transactions that have lost a part": len(b.torn),
	}
}

// powerLogs has what a new read_committed consumer finds.
type powerLogs struct {
	counts    map[string]map[string]int // how often each topic has each value
	records   map[logPlace]powerRecord
	lastOfKey map[partitionKey]int64 // the offset of the last record with each key
}

type partitionKey struct {
	protocol.TopicPartition
	key string
}

func newPowerLogs() *powerLogs {
	return &powerLogs{counts: map[string]map[string]int{}, records: map[logPlace]powerRecord{}, lastOfKey: map[partitionKey]int64{}}
}

func (l *powerLogs) add(r *kgo.Record) {
	if l.counts[r.Topic] == nil {
		l.counts[r.Topic] = map[string]int{}
	}
	l.counts[r.Topic][string(r.Value)]++
	place := logPlace{TopicPartition: protocol.TopicPartition{Topic: r.Topic, Partition: r.Partition}, offset: r.Offset}
	l.records[place] = powerRecord{logPlace: place, key: string(r.Key), value: string(r.Value), timestamp: r.Timestamp}
	l.lastOfKey[partitionKey{place.TopicPartition, string(r.Key)}] = r.Offset
}

func (l *powerLogs) has(r powerRecord) bool { return l.counts[r.Topic][r.value] > 0 }

func (l *powerLogs) values() (values []string) {
	for _, counts := range l.counts {
		for value := range counts {
			values = append(values, value)
		}
	}
	return values
}

func (l *powerLogs) checkHasLatest(sent powerSnapshot) error {
	for _, write := range sent.latest() {
		for _, r := range write.records {
			if !l.has(r) {
				return fmt.Errorf("%s in %v is missing", r.value, r.logPlace)
			}
		}
	}
	return nil
}

func (l *powerLogs) checkForwarded(originals map[string]int) error {
	for value, n := range originals {
		if l.counts[forwardedTopic][value] < n {
			return fmt.Errorf("%s has none", value)
		}
	}
	return nil
}

// surplusForwarded allows one forwarded record whose original is lost.
func (l *powerLogs) surplusForwarded() (wrong []string) {
	for value, n := range l.counts[forwardedTopic] {
		if n > max(l.counts[originalsTopic][value], 1) {
			wrong = append(wrong, fmt.Sprintf("%s was forwarded %d times", value, n))
		}
	}
	return wrong
}

// checkDelivered fails unless a reader has got all records of its topics.
func (l *powerLogs) checkDelivered(r *reader) error {
	var skipped []string
	for _, topic := range r.topics {
		for value := range l.counts[topic] {
			if !r.has[value] {
				skipped = append(skipped, value)
			}
		}
	}
	if len(skipped) == 0 {
		return nil
	}
	slices.Sort(skipped)
	return fmt.Errorf("it lacks %d, such as %v", len(skipped), skipped[:min(len(skipped), 8)])
}
