package checkup

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// table has the checks in stages. The checks of a stage run at the same time, and use what the earlier stages have found. The first
// two stages find out which brokers respond, and whether they reach ZooKeeper. Later checks then skip requests that would time out.
var table = [][]check{
	{
		{what: "the addresses of the brokers", run: (*examination).checkAddresses},
	},
	{
		{what: "what the brokers know about themselves", run: (*examination).checkReports},
		{what: "partitions that wait for replicas", run: (*examination).checkWaits},
	},
	{
		{what: "the certificates that brokers show", run: (*examination).checkCertificates},
		{what: "partitions and replicas", run: (*examination).checkPartitions},
		{what: "the brokers' settings and mirrors", needs: aBroker | zooKeeper, run: (*examination).checkSettings},
		{what: "rules for topics", needs: aBroker, run: (*examination).checkRules},
		{what: "relay topics", needs: aBroker | zooKeeper, run: (*examination).checkRelays},
		{what: "tiered storage", needs: aBroker | zooKeeper, run: (*examination).checkTiering},
		{what: "queues", needs: aBroker | zooKeeper, run: (*examination).checkQueues},
		{what: "streams groups", needs: aBroker | zooKeeper, run: (*examination).checkStreams},
		{what: "deletions of topics", needs: aBroker | zooKeeper, run: (*examination).checkDeletions},
		{what: "reports of lost records", needs: aBroker | zooKeeper, run: (*examination).checkLosses},
		{what: "committed offsets", needs: aBroker | zooKeeper, run: (*examination).checkGroupOffsets},
		{what: "ACLs for networks", needs: aBroker, run: (*examination).checkNetworkACLs},
		{what: "open transactions", needs: aBroker, run: (*examination).checkTransactions},
	},
}

type check struct {
	what  string // what it checks; the name of the unknown fact if it cannot run
	needs need
	run   func(*examination, context.Context) outcome
}

// need is a bit set of the conditions without which a check cannot run.
type need int

const (
	aBroker   need = 1 << iota // at least one broker responds at its advertised address
	zooKeeper                  // no broker reports that it has lost ZooKeeper
)

var (
	errNoBroker    = errors.New("no broker responds at its advertised address")
	errOutOfTime   = errors.New("the check did not finish in time")
	errNoZooKeeper = errors.New("brokers without ZooKeeper cannot read settings")
)

// runOn runs the check if its needs are met. If ctx ends before the check does, it may have missed something, so its good
// findings are dropped.
func (c check) runOn(ctx context.Context, e *examination) (o outcome) {
	switch {
	case c.needs&aBroker != 0 && len(e.reached) == 0:
		o.skip(c.what, errNoBroker)
	case c.needs&zooKeeper != 0 && e.lostZooKeeper:
		o.skip(c.what, errNoZooKeeper)
	default:
		o = c.run(e, ctx)
	}
	if ctx.Err() == nil {
		return o
	}
	// Replace the various errors that the end of ctx has caused by one unknown fact.
	o.unknownFacts = slices.DeleteFunc(o.unknownFacts, func(u diagnose.UnknownFact) bool {
		return errors.Is(u.Err, context.DeadlineExceeded) || errors.Is(u.Err, context.Canceled) || errors.Is(u.Err, kgo.ErrClientClosed)
	})
	o.good = nil
	o.skip(c.what, errOutOfTime)
	return o
}

// examination has the facts that checks share. One check writes each field, and only later stages read it.
type examination struct {
	Cluster

	visits  []Visit // by broker
	reached []int32 // the brokers that respond at their addresses

	reports       admin.Findings
	lostZooKeeper bool
	hasOpenDamage bool // a log has unrepaired damage, which can stop queues and relay topics unnoticed
	// waits has the partitions that serve no clients, because their leader may have lost records and waits for other replicas.
	waits admin.Waits
	// served is the cluster's metadata, changed so that the partitions in waits have no leader.
	served *kmsg.MetadataResponse

	// The list of groups is an exception: listGroups reads it for the first check that needs it, and the others share it.
	// listing is a lock for the next three fields. It is no mutex, because a wait for a mutex would stop the fake clock of tests
	// that use synctest.
	listing *budget.Slots
	listed  []admin.Group
	listErr error
	hasList bool
}

// topicQuery returns a query for all topics that asks only the brokers that respond.
func (e *examination) topicQuery() admin.TopicQuery {
	reachable := *e.served
	reachable.Brokers = slices.DeleteFunc(slices.Clone(reachable.Brokers), func(b kmsg.MetadataResponseBroker) bool {
		return !slices.Contains(e.reached, b.NodeID)
	})
	return admin.TopicQuery{Client: e.Client, Metadata: &reachable, Patience: e.Patience}
}
