package checkup

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// checkWaits asks the brokers which partitions wait for absent replicas. checkPartitions reports these partitions later.
func (e *examination) checkWaits(ctx context.Context) (o outcome) {
	waits, err := admin.AskWaits(ctx, e.Client, e.reached, e.Patience)
	o.skip("partitions that wait for replicas", err)
	e.waits = waits
	// The leader of a waiting partition refuses requests. Later checks must not blame it for that, so they use e.served: the
	// metadata, but with the waiting partitions as leaderless.
	e.served = waits.WithoutLeaders(e.Metadata)
	return o
}

// checkPartitions looks for replicas that are missing.
func (e *examination) checkPartitions(ctx context.Context) (o outcome) {
	var anyBroker kmsg.Requestor = limited{e.Client, e.Patience}
	settingsFrom := e.Source // the broker that has given the metadata, and so is known to respond
	if e.lostZooKeeper {     // the brokers cannot reach ZooKeeper
		anyBroker = withoutZooKeeper{}
		settingsFrom = withoutZooKeeper{}
	}
	partitions, err := admin.Partitions(ctx, anyBroker, settingsFrom, e.served)
	o.skip("min.insync.replicas of the topics", err)
	partitions = e.waits.AddTo(partitions)
	count := 0
	topics := 0
	last := ""
	for p := range partitions { // they are sorted
		count++
		if p.Topic != last {
			topics++
			last = p.Topic
		}
	}
	if topics == 0 {
		o.say("There are no topics yet.")
		return o
	}
	// The brokers that run are those in the metadata, or those that respond if the metadata is stale because ZooKeeper is lost.
	running := diagnose.Running(admin.BrokerIDs(e.Metadata), e.reached, e.reports.Problems())
	o.add(diagnose.Partitions(running, partitions))
	if len(o.problems) == 0 {
		o.say("All replicas of %s in %s are in sync.", text.Count(count, "partition"), text.Count(topics, "topic"))
	}
	o.add(diagnose.InternalTopics(len(running), partitions))
	o.add(diagnose.QueueState(len(running), partitions)) // what missing replicas of __share_group_state mean for share groups
	return o
}

// limited gives each request a time limit.
type limited struct {
	to    kmsg.Requestor
	limit time.Duration
}

func (l limited) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, l.limit)
	defer cancel()
	return l.to.Request(ctx, req)
}

// withoutZooKeeper refuses the requests that would wait until ZooKeeper is back.
type withoutZooKeeper struct{}

func (withoutZooKeeper) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return nil, errNoZooKeeper
}

func (e *examination) checkTransactions(ctx context.Context) (o outcome) {
	found := admin.HeldBack(ctx, e.Client, e.served, e.Patience)
	o.skip("some open transactions", found.Err)
	o.skip("the open transactions of some partitions", found.LeaderErr) // their leaders are missing or do not respond
	o.add(diagnose.Transactions(time.Now(), found.List))
	if len(found.List) > 0 && len(o.unknownFacts) == 0 && len(o.problems) == 0 {
		o.say("%s open, for less than %v.", text.CountAs(len(found.List), "transaction is", "transactions are"), diagnose.LongTransaction)
	}
	return o
}
