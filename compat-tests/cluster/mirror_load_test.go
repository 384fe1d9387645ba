package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

// mirrorLoad is a set of producers. It keeps their acknowledged and committed records.
type mirrorLoad struct {
	site    *site
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	rate    requestRate

	mu           sync.Mutex
	acknowledged []*kgo.Record
}

// loadPause is the time between two requests of a producer at full speed.
const loadPause = 40 * time.Millisecond

// startMirrorLoad starts an idempotent producer for each topic.
func startMirrorLoad(s *site, topics ...string) *mirrorLoad {
	l := &mirrorLoad{site: s}
	l.ctx, l.stop = context.WithCancel(s.t.Context())
	s.t.Cleanup(l.running.Wait)
	for i, topic := range topics {
		producer := s.newClient(append(impatient(), kgo.ProducerBatchCompression(allCodecs[len(allCodecs)-1-i]))...)
		l.repeat(producer, func() []*kgo.Record { return newRecords(topic, faultPartitions, 2) })
	}
	return l
}

// repeat writes records until the load ends.
func (l *mirrorLoad) repeat(producer *kgo.Client, next func() []*kgo.Record) {
	l.running.Go(func() {
		defer producer.Close()
		for ; l.ctx.Err() == nil; l.rate.sleep(loadPause) {
			for _, result := range producer.ProduceSync(l.site.t.Context(), next()...) {
				if result.Err == nil {
					l.note(result.Record)
				}
			}
		}
	})
}

// addIntruder adds a producer that tries again and again to write to topics that follow. It repeats no key and no
// request, so compaction keeps the record at the fork.
func (l *mirrorLoad) addIntruder(topics ...string) {
	l.repeat(l.site.newClient(append(impatient(), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))...), func() (records []*kgo.Record) {
		for _, topic := range topics {
			records = append(records, newRecords(topic, faultPartitions, 1)...)
		}
		for _, r := range records {
			r.Key = r.Value
		}
		return records
	})
}

// addTransactions adds a producer whose transactions span the topics. It aborts every third one, and leaves none open.
// After an error it starts again, also behind a fence.
func (l *mirrorLoad) addTransactions(id string, versions *kversion.Versions, topics ...string) {
	opts := append(impatient(), kgo.TransactionalID(id), kgo.MaxVersions(versions))
	l.running.Go(func() {
		producer := l.site.newClient(opts...)
		defer func() { producer.Close() }()
		var err error
		for n := 0; l.site.t.Context().Err() == nil && (l.ctx.Err() == nil || err != nil && !isFenced(err)); n++ {
			var records []*kgo.Record
			for _, topic := range topics {
				records = append(records, newRecords(topic, faultPartitions, 2)...)
			}
			commit := n%3 > 0
			if err = transact(producer, records, commit); err != nil {
				producer.Close()
				producer = l.site.newClient(opts...)
			} else if commit {
				l.note(records...)
			}
			l.rate.sleep(2 * loadPause)
		}
	})
}

// isFenced reports whether an error comes from the fence of Gracchus or of Kafka.
func isFenced(err error) bool {
	return errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.TopicAuthorizationFailed)
}

func (l *mirrorLoad) note(records ...*kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acknowledged = append(l.acknowledged, records...)
}

func (l *mirrorLoad) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acknowledged)
}

func (l *mirrorLoad) awaitProgress() {
	l.site.t.Helper()
	before := l.count()
	upTo(mirrorPatience).Until(l.site.t, "the producers go on", func() bool { return l.count() > before+50 })
}

// end waits for the last responses, and returns the records.
func (l *mirrorLoad) end() []*kgo.Record {
	l.site.t.Helper()
	l.stop()
	var ended atomic.Bool
	go func() {
		l.running.Wait()
		ended.Store(true)
	}()
	upTo(mirrorPatience).Until(l.site.t, "the producers have ended", ended.Load)
	return l.acknowledged
}
