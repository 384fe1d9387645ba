package share

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// acquireLimits say what a fetch may still take.
type acquireLimits struct {
	records, bytes int64
	files          int
	firstBatch     bool // the response has no batch yet, so the first one may exceed bytes
	exact          bool
	batchSize      int64 // 0: no limit
	noLastAttempt  bool
	extra          bool // it takes only one record that needs an extra delivery
	onlyExpired    bool // it takes nothing, and ends before the first record that could be delivered
}

// acquisition is what a fetch has got from one share-partition.
type acquisition struct {
	Result
	records     int64
	lastAttempt bool // it has one record in its last delivery
	withheld    bool // noLastAttempt has left out a record
	checking    bool // the leader has asked the share coordinator to renew its lease
	unready     bool // deliveries were waiting for a load or a check
	needsStep   bool
}

// acquire acquires records for a session, and puts them into got.
func (p *partition) acquire(s *session, limits *acquireLimits, got *acquisition) {
	got.PartitionID = p.id()
	p.acquiring.Lock()
	read := p.storeWait.begin()
	for again := true; again; {
		again, got.Err = p.acquireOnce(s, limits, got)
		got.needsStep = got.needsStep || again
	}
	if p.storeWait.end(read, got.Err) {
		got.Err = nil
	}
	p.acquiring.Unlock()
	if got.needsStep {
		p.step()
	}
	if len(got.Deliveries) > 0 {
		p.leadership.Partition().CountSent(got.Bytes(), replica.Consumer)
	}
}

// acquireOnce asks the machine for offsets, looks them up in the log, and acquires what it has found.
// It returns again if it has got no records, but another attempt may get some.
func (p *partition) acquireOnce(s *session, limits *acquireLimits, got *acquisition) (again bool, err error) {
	if s.closed.Load() {
		return false, p.failure()
	}
	var in machine.Input
	var a machine.Acquirable
	p.apply(func(m *stateMachine) {
		in = p.input()
		a, err = m.Acquirable(queue.Limits{MaxRecords: limits.records, NoLastAttempt: limits.noLastAttempt, Extra: limits.extra}, p.ranges[:0], in)
		got.unready = m.AwaitsCoordinator(in.Now)
	})
	got.withheld = got.withheld || a.Withheld
	got.checking = got.checking || a.Checking
	got.needsStep = got.needsStep || a.NeedsStep
	if a.NeedsKeys {
		err = p.addKeys(&a, in.Rules)
		return err == nil, err
	}
	if len(a.Ranges) == 0 {
		return a.Checking, err // a coordinator on this broker may have responded already
	}
	p.ranges = a.Ranges

	log, err := p.leadership.Log()
	if err != nil {
		return false, err
	}
	found, batches, err := p.reader.read(log, &a, limits, in.Rules)
	if len(found.Ranges) > 0 && errors.Is(err, replica.ErrNotLoaded) {
		err = nil // the queue must pass the skipped records, which may soon leave the memory
	}
	if err != nil && found.records == 0 { // else the next fetch gets the error
		if errors.Is(err, kerr.OffsetOutOfRange) && log.StartOffset() > a.Ranges[0].First {
			return true, nil // retention has just deleted the records
		}
		return false, err
	}
	p.findSuccessors(log, &a, &found.Found, in.Rules)

	p.apply(func(m *stateMachine) {
		// A session sets closed before it releases its records. So it releases these, too, or does not get them.
		if !s.closed.Load() {
			got.Deliveries = m.Acquire(s.holder, &a, found.Found, p.input())
		}
	})
	got.Records = batches
	if len(got.Deliveries) == 0 {
		got.Release()
		got.Records = nil
		return len(found.Ranges) > 0, nil
	}
	got.records = found.records
	got.lastAttempt = a.LastAttempt
	got.needsStep = true
	return false, nil
}

// bytesAhead estimates how many bytes a fetch could get. After an error it returns enough, so that the
// fetch reports the error. So it does for records in tiered storage.
func (p *partition) bytesAhead(enough int64) int64 {
	var in machine.Input
	var from int64
	var ok bool
	var err error
	p.apply(func(m *stateMachine) {
		in = p.input()
		from, ok, err = m.NextFetchOffset(in)
	})
	if err == nil && !ok {
		return 0
	}
	log, logErr := p.leadership.Log()
	if err != nil || logErr != nil {
		return enough
	}
	r, err := log.Reader.Read(from, math.MaxInt32, in.LogEnd, true)
	defer r.Release()
	if err != nil || p.leadership.Partition().Continues(r, in.LogEnd) {
		return enough
	}
	return int64(r.Len)
}
