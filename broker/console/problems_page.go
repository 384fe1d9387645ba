package console

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// diagnosis is what is wrong, as far as one user can see it. problems_page.templ shows it.
type diagnosis struct {
	Problems  []diagnose.Problem
	Notes     []string // what could not be checked, and why
	Evictions []string // the recent ones that are over
	// Count is the number of problems. Problems has fewer if one check has found very many.
	Count int
	Time  time.Time // when the diagnosis ended
	took  time.Duration
}

// checked says what a diagnosis covers.
const checked = "Checked in the whole cluster: partitions that wait for replicas, are without a leader, below their minimum ISR or under-replicated; brokers that do not respond, cannot reach each other or are evicted; log directories that are full, slow or have failed; relay topics and queues that are held up; tiered storage; mirrors; transactions that hold back consumers; groups whose lag grows; ZooKeeper, certificates and open files."

// afterAffected returns what follows the i-th name that a problem affects.
func afterAffected(p diagnose.Problem, i int) string {
	switch {
	case i < len(p.Affected)-1:
		return ", "
	case p.Total > len(p.Affected):
		return ", and others"
	}
	return ""
}

const (
	pingLimit = 1500 * time.Millisecond
	// headStart is how long the other checks wait for the brokers' reports. Without ZooKeeper their requests hang,
	// and would hold up the report that says so.
	headStart = 300 * time.Millisecond
)

func showProblems(r *request) error {
	d, err := r.freshDiagnosis(r.Context())
	if err != nil {
		return err
	}
	return r.show(page{title: "Problems", content: d.html()})
}

func readDiagnosis(ctx context.Context, r *request) (*diagnosis, error) {
	meta, err := r.metadata(ctx)
	if err != nil {
		return nil, err
	}
	d := &diagnosis{}
	var (
		checks sync.WaitGroup
		mu     sync.Mutex // guards found and d.Notes
		found  [][]diagnose.Problem
	)
	add := func(problems []diagnose.Problem, notes []string) {
		mu.Lock()
		defer mu.Unlock()
		if len(problems) > 0 {
			found = append(found, problems)
		}
		d.Notes = append(d.Notes, notes...)
	}
	var responding []int32
	checks.Go(func() {
		brokers := ping(ctx, r.client, meta)
		for _, b := range brokers {
			if b.Err == nil {
				responding = append(responding, b.ID)
			}
		}
		add(diagnose.Brokers("", brokers), nil)
	})
	var waits admin.Waits
	var withoutWaiting *kmsg.MetadataResponse
	waitsKnown := make(chan struct{})
	checks.Go(func() {
		defer close(waitsKnown)
		waits, _ = admin.AskWaits(ctx, r.client, admin.BrokerIDs(meta), admin.WaitsPatience) // the ping names silent brokers
		withoutWaiting = waits.WithoutLeaders(meta)
	})
	served := func() *kmsg.MetadataResponse {
		<-waitsKnown
		return withoutWaiting
	}
	var failover diagnose.Failover
	reported := make(chan struct{})
	checks.Go(func() {
		defer close(reported)
		f := admin.BrokerFindings(ctx, r.client, admin.BrokerIDs(meta))
		failover = f.Failover
		d.Evictions = f.Failover.History(time.Now())
		add(brokerProblems(f, meta), uncheckedNotes(f.Gaps))
	})
	select {
	case <-reported:
	case <-time.After(headStart):
	}
	var partitions iter.Seq[diagnose.Partition]
	checks.Go(func() {
		var noMinimum error
		partitions, noMinimum = admin.Partitions(ctx, r.client, r.ownBroker(), meta)
		if noMinimum != nil {
			add(nil, []string{"Partitions were not compared with min.insync.replicas: " + explain(noMinimum) + "."})
		}
	})
	checks.Go(func() { add(checkRelays(ctx, r, served())) })
	checks.Go(func() { add(checkTiering(ctx, r, served())) })
	checks.Go(func() { add(checkMirrors(r)) })
	checks.Go(func() { add(checkQueues(r)) })
	checks.Go(func() { add(checkTransactions(ctx, r.client, served())) })
	checks.Wait()
	partitions = waits.AddTo(partitions)
	running := diagnose.Running(admin.BrokerIDs(meta), responding, slices.Concat(found...))
	add(append(diagnose.Partitions(running, partitions), diagnose.QueueState(len(running), partitions)...), nil)
	// The order must not depend on which check ends first.
	slices.SortFunc(found, func(a, b []diagnose.Problem) int { return strings.Compare(a[0].What, b[0].What) })
	slices.Sort(d.Notes)
	d.Problems = slices.Concat(found...)
	diagnose.BlameZooKeeper(d.Problems)
	failover.CorrectAdvice(d.Problems)
	diagnose.Sort(d.Problems)
	d.Count = len(d.Problems)
	var omitted []string
	d.Problems, omitted = diagnose.Shorten(d.Problems)
	d.Notes = append(d.Notes, omitted...)
	return d, nil
}

// ping asks each broker for a response.
func ping(ctx context.Context, client *kgo.Client, meta *kmsg.MetadataResponse) []diagnose.Broker {
	ctx, cancel := context.WithTimeout(ctx, pingLimit)
	defer cancel()
	brokers, _ := admin.AskAll(meta.Brokers, func(b kmsg.MetadataResponseBroker) (diagnose.Broker, error) {
		_, err := client.Broker(int(b.NodeID)).Request(ctx, kmsg.NewPtrApiVersionsRequest())
		return diagnose.Broker{ID: b.NodeID, Address: hostPort(b.Host, b.Port), Err: err}, nil
	})
	slices.SortFunc(brokers, func(a, b diagnose.Broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers
}

// brokerProblems returns the problems that the brokers' reports show.
func brokerProblems(f admin.Findings, meta *kmsg.MetadataResponse) (problems []diagnose.Problem) {
	for _, id := range f.Strangers {
		b := meta.Brokers[slices.IndexFunc(meta.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })]
		problems = append(problems, diagnose.WrongBroker(diagnose.Broker{ID: id, Address: hostPort(b.Host, b.Port)}, "another broker"))
	}
	return append(problems, f.Problems()...)
}

func uncheckedNotes(gaps []diagnose.Gap) (notes []string) {
	for _, gap := range gaps {
		notes = append(notes, "Not checked: "+gap.What+". "+sentence(explain(gap.Err)))
	}
	return notes
}
