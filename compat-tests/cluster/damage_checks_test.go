package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file has the rules of TestDamagedDisks. Those of power_book_test.go apply too, but no report excuses a loss.
//
//   - A new consumer gets each acknowledged record at its offset, with its key, value and timestamp. It gets no record twice.
//   - Each committed offset stays.
//   - All replicas become in sync, intact and equal. The bucket's segments have the same batches.
//   - A broker whose disk was never damaged reports no damage.

// checkClients waits until all clients work, and checks what they get. The load goes on meanwhile.
func (w *damageWorld) checkClients() {
	upTo(powerPatience).UntilNil(w.t, "all producers go on", func() error { return w.book.checkProgress(w.writers) })
	sent := w.book.snapshot()
	logs := w.readLogs(func(logs *powerLogs) error { return logs.checkUnchanged(sent) })
	sent.writes = slices.DeleteFunc(sent.writes, func(write powerWrite) bool { return write.writer == latestTopic })
	w.complain(w.book.judge(sent, logs, nil))
	w.complain(logs.duplicates())
	w.checkReaders(logs)
	for group := range w.groups {
		upTo(powerPatience).UntilNil(w.t, "a committed offset stays", func() error { return w.checkOffset(group) })
	}
}

// checkUnchanged fails unless the logs have each complete write as it was sent. It begins with the latest one, which arrives last.
func (l *powerLogs) checkUnchanged(sent powerSnapshot) error {
	for _, write := range slices.Backward(sent.writes) {
		if write.state != writeDone {
			continue
		}
		for _, r := range write.records {
			if err := l.checkRecord(r); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *powerLogs) checkRecord(want powerRecord) error {
	got, has := l.records[want.logPlace]
	isCompactedAway := want.Topic == latestTopic && l.lastOfKey[partitionKey{want.TopicPartition, want.key}] > want.offset
	hasTime := got.timestamp.Equal(want.timestamp) || want.Topic == originalsTopic // a relay topic sets the time of the append
	switch {
	case !has && isCompactedAway:
	case !has:
		return fmt.Errorf("%s in %v is missing", want.value, want.logPlace)
	case got.key != want.key || got.value != want.value || !hasTime:
		return fmt.Errorf("%v had %s=%s of %v, and has %q=%q of %v",
			want.logPlace, want.key, want.value, want.timestamp, got.key, got.value, got.timestamp)
	}
	return nil
}

func (l *powerLogs) duplicates() (wrong []string) {
	for topic, counts := range l.counts {
		for value, n := range counts {
			if n > 1 {
				wrong = append(wrong, fmt.Sprintf("%s has %s %d times", topic, value, n))
			}
		}
	}
	return wrong
}

func onceGroup(number int64) string { return fmt.Sprint("once-", number) }

// commitForNewGroup commits an offset that no later commit replaces. It is the number of the group.
func (w *damageWorld) commitForNewGroup() {
	var offsets kadm.Offsets
	offsets.AddOffset(eventsTopic, 0, w.groups, -1)
	upTo(powerPatience).UntilNil(w.t, "a new group commits", func() error {
		return kadm.NewClient(w.readers.admin).CommitAllOffsets(within(w.t, powerPatience), onceGroup(w.groups), offsets)
	})
	w.groups++
}

func (w *damageWorld) checkOffset(group int64) error {
	if got := w.readers.storedOffset(&reader{group: onceGroup(group), topics: []string{eventsTopic}}); got != group {
		return fmt.Errorf("%s has committed %d, and has %d", onceGroup(group), group, got)
	}
	return nil
}

// checkHealed stops the writers until all replicas are equal.
func (w *damageWorld) checkHealed() {
	for _, writer := range w.writers {
		writer.stop()
	}
	// No comparison shows whether an index has healed. Two periods contain a whole pass of the scrubber.
	time.Sleep(time.Until(w.lastStrike.Add(2 * scrubPeriod)))
	var partitions []protocol.TopicPartition
	patiently := poll.Within(powerPatience).Every(200 * time.Millisecond)
	patiently.UntilNil(w.t, "all replicas are in sync", func() (err error) {
		partitions, err = w.partitionsInSync()
		return err
	})
	for _, tp := range partitions {
		patiently.UntilNil(w.t, "the replicas of "+tp.String()+" are intact and equal", func() error { return w.compareReplicas(tp) })
	}
	for _, m := range w.cluster.Members {
		for line := range strings.Lines(m.Output()) {
			if !w.damaged[m] && damagetest.IsAlarm(line) {
				w.t.Errorf("the disk of broker %d is intact, but it says: %s", m.ID, line)
			}
		}
	}
	for _, writer := range w.writers {
		writer.start()
	}
}

// partitionsInSync returns all partitions. It fails unless each broker says that all their replicas are in sync.
func (w *damageWorld) partitionsInSync() (partitions []protocol.TopicPartition, err error) {
	var errs []error
	for i, broker := range w.brokers {
		told := describe(w.t.Context(), broker)
		if told == nil {
			return nil, fmt.Errorf("broker %d does not respond", i+1)
		}
		partitions = nil
		for _, topic := range told.Topics {
			for _, p := range topic.Partitions {
				partitions = append(partitions, protocol.TopicPartition{Topic: *topic.Topic, Partition: p.Partition})
				if len(p.ISR) < len(w.brokers) {
					errs = append(errs, fmt.Errorf("broker %d says that %s-%d has the ISR %v", i+1, *topic.Topic, p.Partition, p.ISR))
				}
			}
		}
	}
	return partitions, errors.Join(errs...)
}

func (w *damageWorld) compareReplicas(tp protocol.TopicPartition) error {
	start := listOffset(w.t, w.readers.admin, tp.Topic, tp.Partition, earliestOffset).offset
	var first damagetest.Log
	for _, m := range w.cluster.Members {
		log, err := w.readReplica(m, tp)
		if err != nil {
			return fmt.Errorf("broker %d: %w", m.ID, err)
		}
		log = log.From(start)
		switch {
		case m.ID == 1:
			first = log
		case slices.Contains([]string{latestTopic, "__consumer_offsets", "__transaction_state", "__share_group_state"}, tp.Topic):
			err = first.CompareLatest(log)
		default:
			err = first.Compare(log)
		}
		if err != nil {
			return fmt.Errorf("brokers 1 and %d: %w", m.ID, err)
		}
	}
	return nil
}

// readReplica includes the bucket's segments.
func (w *damageWorld) readReplica(m *harness.Member, tp protocol.TopicPartition) (damagetest.Log, error) {
	log, err := damagetest.ReadLog(vfs.OS(), replicaDir(m, tp.Topic, int(tp.Partition)))
	if err != nil || tp.Topic != archiveTopic {
		return log, err
	}
	remote := map[string][]byte{}
	for _, key := range w.store.Server.Keys() {
		if strings.Contains(key, fmt.Sprintf("/%d/", tp.Partition)) && strings.HasSuffix(key, ".log") {
			remote[key] = w.store.Server.Object(key)
		}
	}
	return log.WithRemote(remote)
}

// TestDamageRulesFind checks that the rules about records can fail.
func TestDamageRulesFind(t *testing.T) {
	for name, tt := range map[string]struct {
		topic  string
		change func(*kgo.Record)
		want   string
	}{
		"no change":                 {eventsTopic, func(*kgo.Record) {}, ""},
		"another value":             {eventsTopic, func(r *kgo.Record) { r.Value[0]++ }, "and has"},
		"another key":               {eventsTopic, func(r *kgo.Record) { r.Key[0]++ }, "and has"},
		"another timestamp":         {eventsTopic, func(r *kgo.Record) { r.Timestamp = r.Timestamp.Add(time.Millisecond) }, "and has"},
		"another offset":            {eventsTopic, func(r *kgo.Record) { r.Offset++ }, "is missing"},
		"a later record of the key": {latestTopic, func(r *kgo.Record) { r.Offset++ }, ""},
		"only an earlier one":       {latestTopic, func(r *kgo.Record) { r.Offset-- }, "is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			book, logs := newPowerBook(), newPowerLogs()
			write, records := book.begin(&powerWriter{name: "writer", partitions: []protocol.TopicPartition{{Topic: tt.topic}}})
			r := records[0]
			r.Offset = 7
			book.noteResults(write, kgo.ProduceResults{{Record: r}})
			book.setState(write, writeDone)
			tt.change(r)
			logs.add(r)
			err := logs.checkUnchanged(book.snapshot())
			if (tt.want == "") != (err == nil) || !strings.Contains(fmt.Sprint(err), tt.want) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
		})
	}
}
