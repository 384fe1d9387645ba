package doctor

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/checkup"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
)

// One check waits only a third of --timeout for a broker that does not respond, so that time is left for the other checks.
const waitsPerTimeout = 3

// examineCluster runs the health checks that an ordinary client can do. The result is empty if no client can connect.
// --timeout limits the examination, but starts again whenever a check of a large cluster makes progress.
func (r *Report) examineCluster(ctx context.Context, cfg *client.Config) *checkup.Result {
	ctx, cancel := progress.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	// Later, a visitor connects to each broker's address as a new client would, and remembers the addresses that stay silent. The main
	// client's dialer looks at that list and fails at once for these addresses, instead of waiting for them a second time.
	v := &visitor{cfg: cfg}
	mainConfig := v.configThatSkipsSilent()
	cl, err := mainConfig.Connect(ctx, client.RequestTimeout(cfg.Timeout), kgo.RetryTimeoutFn(retryTimeout))
	if err != nil {
		r.Problems = append(r.Problems, diagnose.NoConnection(err))
		return &checkup.Result{}
	}
	closeClient := closeWhenDone(ctx, cl)
	defer closeClient()
	seed := cl.SeedBrokers()[0]
	metadata, err := admin.Metadata(ctx, seed) // ask the bootstrap server, because the advertised addresses can be wrong
	if err != nil {
		r.Problems = append(r.Problems, diagnose.NoConnection(fmt.Errorf("the broker at %s gives no metadata: %w", cl.Server, err)))
		return &checkup.Result{}
	}
	if len(metadata.Brokers) == 0 {
		r.Problems = append(r.Problems, diagnose.NoBrokers(cl.Server))
		return &checkup.Result{}
	}
	r.good("The cluster responds at %s.", cl.Server)
	v.clusterID = metadata.ClusterID
	// checkup.Run visits the brokers. Meanwhile, visit the remaining bootstrap servers to find those that do not respond.
	var dead []diagnose.Problem
	var visiting sync.WaitGroup
	visiting.Go(func() { dead = v.deadServers(ctx, otherServers(cfg.Servers, cl.Server, metadata)) })
	found := checkup.Run(ctx, checkup.Cluster{
		Client: cl.Client, Metadata: metadata, Source: seed, Server: cl.Server, Visit: v.visit,
		VisitLimit: cfg.Timeout / waitsPerTimeout, // for a broker's first response
		Patience:   cfg.Timeout / waitsPerTimeout, // for each later step
	})
	visiting.Wait()
	r.Problems = append(r.Problems, dead...)
	r.Good = append(r.Good, found.Good...)
	// An eviction is the removal of a failed broker from the cluster. These are over, so they are no problems.
	for _, eviction := range found.Evictions {
		r.good("Earlier: %s", eviction)
	}
	for _, fact := range found.UnknownFacts { // what could not be checked
		r.skip(fact.What, fact.Err)
	}
	return found
}

// otherServers returns the bootstrap servers that no other check visits.
func otherServers(servers []string, responding string, metadata *kmsg.MetadataResponse) []string {
	visited := []string{responding}
	for _, b := range metadata.Brokers {
		visited = append(visited, admin.Address(b))
	}
	return lists.Without(lists.Distinct(servers), visited)
}

// closeWhenDone closes a client when ctx ends, or when the returned function is called. Only closing the client interrupts
// kgo's first request on a connection, which ignores ctx.
func closeWhenDone(ctx context.Context, cl *client.Client) func() {
	stop := context.AfterFunc(ctx, cl.Close)
	return func() {
		if stop() { // ctx has not closed the client yet
			cl.Close()
		}
	}
}

// retryTimeout returns how long the client repeats a request. It is short for ListOffsets: the checks of queues send that request
// for whole topics, and it fails again and again for a partition that waits for its replicas.
func retryTimeout(key int16) time.Duration {
	if key == kmsg.ListOffsets.Int16() {
		return 500 * time.Millisecond
	}
	return 30 * time.Second // kgo's default
}
