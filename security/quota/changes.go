package quota

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Changes counts the partitions that one request creates or deletes, for the quota controller_mutation_rate. Its
// methods may be called concurrently. A nil Changes has no limit.
//
// The quota is a Bucket. It is exceeded while the balance is negative, and the "debt" is the time until the balance is back at
// zero.
type Changes struct {
	quotas  *Clients // provides the clock, in milliseconds
	counter *counter // has the bucket, which all clients with this quota share
	strict  bool     // refuse changes while the quota is exceeded

	mu    sync.Mutex
	until int64 // when the client is no longer throttled, by the clock of quotas
}

// Changes returns the Changes of the client's next request, or nil if no quota applies. If strict is set, changes are
// refused while the quota is exceeded. Otherwise they are made, and the client is only throttled. Old clients need this
// second mode, because they do not know the error ThrottlingQuotaExceeded.
func (c *Client) Changes(strict bool) *Changes {
	if !c.Limited(Mutations) {
		return nil
	}
	k := c.counter(Mutations)
	if k == nil {
		return nil
	}
	return &Changes{quotas: c.quotas, counter: k, strict: strict}
}

// take counts partitions before they are created or deleted, and records how long the client is throttled. If it refuses the
// change, it counts nothing and returns kerr.ThrottlingQuotaExceeded.
func (c *Changes) take(partitions int) error {
	k := c.counter
	k.mu.Lock()
	now := c.quotas.now()
	debt := k.bucket.Debt(k.window, k.limit, now)
	refused := c.strict && debt > 0
	if !refused {
		k.bucket.Take(k.window, k.limit, float64(partitions), now)
	}
	// In strict mode, only a refusal throttles the client, so the debt from before this change counts. Otherwise nothing is ever
	// refused, and the client is throttled for the debt that includes this change.
	if !c.strict {
		debt = k.bucket.Debt(k.window, k.limit, now)
	}
	neverRefills := k.limit == 0 // there is then no time at which a throttle could end, so none is set
	k.mu.Unlock()
	if debt > 0 && !neverRefills {
		c.mu.Lock()
		c.until = now + debt.Milliseconds()
		c.mu.Unlock()
	}
	if refused {
		return kerr.ThrottlingQuotaExceeded
	}
	return nil
}

// Throttle returns how long the client is throttled for its changes.
func (c *Changes) Throttle() time.Duration {
	if c == nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(0, time.Duration(c.until-c.quotas.now())*time.Millisecond)
}

type changesKey struct{}

// Context returns a context that makes [Take] count partitions in c.
func (c *Changes) Context(ctx context.Context) context.Context {
	if c == nil {
		return ctx
	}
	return context.WithValue(ctx, changesKey{}, c)
}

// Take counts partitions that are about to be created or deleted. It counts them in the Changes of ctx, if there is one. If
// it returns kerr.ThrottlingQuotaExceeded, the caller must not make the change.
func Take(ctx context.Context, partitions int) error {
	if c, ok := ctx.Value(changesKey{}).(*Changes); ok {
		return c.take(partitions)
	}
	return nil
}
