package cluster

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// ledgerGroup is a group without members. The ledger commits offsets for it.
const ledgerGroup = "ledger"

// ledger sends offset commits and offset fetches for one group to every broker, all the time,
// whether the broker is the coordinator or not. Every commit has a higher offset than all
// commits before.
//
// Before and after each request, the ledger asks the broker in which epoch it leads the group's
// partition. It uses the answer only if both epochs are the same. No broker may return an
// offset below the highest one that was acknowledged before the request. This is also true for
// a replaced coordinator that does not know of its successor, for example after a pause.
// Commits that such a coordinator accepts must not be in the log.
type ledger struct {
	t       *testing.T
	rate    *requestRate
	brokers []*kgo.Client // client i asks broker i+1

	mu     sync.Mutex
	next   int64
	newest int32           // the latest epoch in which any broker has led
	acked  []entry         // acknowledged commits
	top    int64           // the highest acknowledged offset
	doomed map[int64]entry // commits sent to a broker that had already been replaced
	late   int             // number of doomed commits to a broker that had just reported that it leads
	posts  []post
	wrong  []string
}

// entry is a commit that was sent to a broker, with the epoch in which the broker led.
type entry struct {
	broker int
	epoch  int32
	offset int64
}

// post is the known state of a broker.
type post struct {
	epoch int32 // epoch in which it led at its last answer, or notLeading
	since time.Time
	clear bool // since doubt, it has denied being the coordinator, or has committed in the latest epoch
}

const notLeading = -1

func newLedger(t *testing.T, c *harness.Cluster, rate *requestRate) *ledger {
	l := &ledger{t: t, rate: rate, doomed: map[int64]entry{}, newest: notLeading}
	for _, addr := range c.Addrs() {
		l.brokers = append(l.brokers, client(t, []string{addr}, kgo.RequestTimeoutOverhead(time.Second), kgo.MaxVersions(kversion.V3_9_0()))) // with the names of topics
		l.posts = append(l.posts, post{epoch: notLeading, since: time.Now()})
	}
	return l
}

func (l *ledger) run(ctx context.Context) {
	var running sync.WaitGroup
	for i := range l.brokers {
		running.Go(func() {
			for ctx.Err() == nil {
				l.turn(ctx, i)
				l.rate.sleep(5 * time.Millisecond)
			}
		})
	}
	running.Wait()
}

// settled is the time that a broker may still answer as the coordinator after it has reported
// that it does not lead. It stops coordinating a moment after it stops leading.
const settled = time.Second

// turn sends one commit and one fetch. It sends the commit even if the broker does not answer.
// A paused broker may find this commit when it resumes.
func (l *ledger) turn(ctx context.Context, i int) {
	before, asked := l.leads(ctx, i)
	e, doomed := l.entry(i, asked)
	code, answered := l.commit(ctx, i, e.offset)
	if !asked || !answered {
		return
	}
	if after, ok := l.leads(ctx, i); ok && after == before {
		l.committed(e, doomed, code)
	}
	floor := l.floor()
	offset, code, answered := l.fetch(ctx, i)
	if !answered {
		return
	}
	after, ok := l.leads(ctx, i)
	l.fetched(entry{i, before, offset}, floor, code, ok && after == before)
}

// leads asks a broker in which epoch it leads, and stores the answer.
func (l *ledger) leads(ctx context.Context, i int) (epoch int32, ok bool) {
	if epoch, ok = l.epoch(ctx, i); ok {
		l.led(i, epoch)
	}
	return epoch, ok
}

func (l *ledger) led(i int, epoch int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := &l.posts[i]; p.epoch != epoch {
		p.epoch, p.since = epoch, time.Now()
	}
	l.newest = max(l.newest, epoch)
}

// entry prepares a commit. The commit is doomed if another broker is known to lead in a later
// epoch.
func (l *ledger) entry(i int, asked bool) (e entry, doomed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.posts[i]
	l.next++
	e = entry{i, p.epoch, l.next}
	if doomed = p.epoch != notLeading && p.epoch < l.newest; doomed {
		l.doomed[e.offset] = e
		if asked {
			l.late++
		}
	}
	return e, doomed
}

func (l *ledger) committed(e entry, doomed bool, code int16) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.posts[e.broker]
	switch {
	case doomed:
		if code == 0 {
			l.bad("broker %d has acknowledged offset %d in epoch %d, when another led in epoch %d", e.broker+1, e.offset, e.epoch, l.newest)
		}
	case code == 0 && e.epoch == notLeading:
		if time.Since(p.since) > settled {
			l.bad("broker %d has acknowledged offset %d and has not led for %v", e.broker+1, e.offset, time.Since(p.since))
		}
	case code == 0:
		l.acked = append(l.acked, e)
		l.top = max(l.top, e.offset)
		p.clear = true
	case code == kerr.NotCoordinator.Code && e.epoch == notLeading:
		l.doomed[e.offset] = e
		p.clear = true
	}
}

// floor returns the highest offset acknowledged so far.
func (l *ledger) floor() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.top
}

// fetched checks a broker's answer to a fetch. same means that the broker led in the same epoch
// before and after the fetch.
func (l *ledger) fetched(e entry, floor int64, code int16, same bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch p := &l.posts[e.broker]; {
	case code != 0:
	case e.offset < floor:
		l.bad("broker %d says in epoch %d that %d is committed, after %d was acknowledged", e.broker+1, e.epoch, e.offset, floor)
	case same && e.epoch == notLeading:
		if time.Since(p.since) > settled {
			l.bad("broker %d tells of offset %d and has not led for %v", e.broker+1, e.offset, time.Since(p.since))
		}
	}
}

// clear reports whether a broker knows if it is the coordinator.
func (l *ledger) clear(broker int) bool {
	if broker == 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.posts[broker-1].clear
}

// doubt resets clear for a broker, so that only later answers count.
func (l *ledger) doubt(broker int) {
	if broker == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.posts[broker-1].clear = false
}

// bad records a fault. The caller must hold mu.
func (l *ledger) bad(format string, args ...any) {
	const enough = 10
	if len(l.wrong) < enough {
		l.wrong = append(l.wrong, fmt.Sprintf(format, args...))
	}
}

// check fails the test for all recorded faults. records are those of the group's partition of
// __consumer_offsets.
func (l *ledger) check(records []*kgo.Record) {
	l.compare(records)
	for _, wrong := range l.wrong {
		l.t.Errorf("%s: %s", ledgerGroup, wrong)
	}
	l.t.Logf("%s: %d of %d commits were acknowledged, up to epoch %d; %d were sent to who had been replaced, %d of them to one that did not know yet", ledgerGroup, len(l.acked), l.next, l.newest, len(l.doomed), l.late)
}

// compare compares the commits in the log with the brokers' answers.
func (l *ledger) compare(records []*kgo.Record) {
	at := map[int64]int64{} // log offset of each commit
	for _, r := range records {
		var key kmsg.OffsetCommitKey
		var value kmsg.OffsetCommitValue
		if key.ReadFrom(r.Key) != nil || key.Group != ledgerGroup || value.ReadFrom(r.Value) != nil {
			continue
		}
		at[value.Offset] = r.Offset
		if e, ok := l.doomed[value.Offset]; ok {
			l.bad("offset %d, sent to broker %d in epoch %d, which had been replaced, is in the log at %d", value.Offset, e.broker+1, e.epoch, r.Offset)
		}
	}
	for _, e := range l.acked {
		if _, ok := at[e.offset]; !ok {
			l.bad("offset %d, acknowledged by broker %d in epoch %d, is not in the log", e.offset, e.broker+1, e.epoch)
		}
	}
}

// offsetsPartition returns the partition of __consumer_offsets for a group. It follows from the
// hash of the group name as a Java string. The name must be ASCII.
func offsetsPartition(group string) int {
	hash := int32(0)
	for i := range len(group) {
		hash = 31*hash + int32(group[i])
	}
	if hash == math.MinInt32 {
		return 0
	}
	return int(max(hash, -hash)) % faultPartitions
}

func (l *ledger) ask(ctx context.Context, i int, req kmsg.Request) kmsg.Response {
	bounded, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	resp, err := l.brokers[i].SeedBrokers()[0].Request(bounded, req)
	if err != nil {
		return nil
	}
	return resp
}

// epoch asks a broker in which epoch it leads the group's partition. It returns notLeading if
// the broker does not lead. ok is false if the answer is unknown. This includes a new leader
// that does not know its high watermark yet, but may already be the coordinator.
func (l *ledger) epoch(ctx context.Context, i int) (epoch int32, ok bool) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	topic := kmsg.NewListOffsetsRequestTopic()
	topic.Topic = offsetsTopic
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition, partition.Timestamp = int32(offsetsPartition(ledgerGroup)), -1
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	resp, ok := l.ask(ctx, i, req).(*kmsg.ListOffsetsResponse)
	if !ok {
		return notLeading, false
	}
	switch p := &resp.Topics[0].Partitions[0]; p.ErrorCode {
	case 0:
		return p.LeaderEpoch, true
	case kerr.OffsetNotAvailable.Code:
		return notLeading, false
	}
	return notLeading, true
}

func (l *ledger) commit(ctx context.Context, i int, offset int64) (code int16, ok bool) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = ledgerGroup, -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = offsetsTopic // any existing topic
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Offset = offset
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	resp, ok := l.ask(ctx, i, req).(*kmsg.OffsetCommitResponse)
	if !ok {
		return 0, false
	}
	return resp.Topics[0].Partitions[0].ErrorCode, true
}

func (l *ledger) fetch(ctx context.Context, i int) (offset int64, code int16, ok bool) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = true
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = ledgerGroup
	topic := kmsg.NewOffsetFetchRequestGroupTopic()
	topic.Topic, topic.Partitions = offsetsTopic, []int32{0}
	group.Topics = append(group.Topics, topic)
	req.Groups = append(req.Groups, group)
	resp, ok := l.ask(ctx, i, req).(*kmsg.OffsetFetchResponse)
	if !ok {
		return 0, 0, false
	}
	g := &resp.Groups[0]
	if g.ErrorCode != 0 {
		return 0, g.ErrorCode, true
	}
	p := &g.Topics[0].Partitions[0]
	return p.Offset, p.ErrorCode, true
}
