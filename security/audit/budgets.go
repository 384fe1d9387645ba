package audit

import (
	"maps"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file limits the bytes of the lines about changes. Each user at each address has its own accounts, so a flood hides only
// lines of its author. The client id does not count, because a client can choose a new one for each request.

// kind is a kind of changes with its own account.
type kind int

const (
	usualChanges kind = iota
	routineChanges
	refusedChanges
)

// changeBurst has room for a request that creates or deletes some ten thousand topics.
const changeBurst = 16 << 20

// allowances says for each kind how many bytes an account can spend at once, and how many it gets back in an hour.
var allowances = [...]struct{ burst, hourly float64 }{
	usualChanges:   {burst: changeBurst, hourly: 1 << 20},
	routineChanges: {burst: 4 << 20, hourly: 256 << 10},
	refusedChanges: {burst: 256 << 10, hourly: 64 << 10},
}

const (
	// With maxAccounts in use, the further addresses of a user share their accounts.
	maxAccounts = 1000
	// reportAfter is the time from a dropped line to the line that counts it and those that follow.
	reportAfter = time.Minute
)

// account identifies a budget of bytes. Its state is a balance.
type account struct {
	principal protocol.Principal
	host      string
	kind      kind
	api       protocol.APIKey // only for routineChanges
}

func accountOf(by *Author, c *Change) account {
	a := account{principal: by.Principal, host: by.Host}
	switch {
	case c.Result == Refused:
		a.kind = refusedChanges
	case c.IsRoutine:
		a.kind = routineChanges
		a.api = by.API
	}
	return a
}

func (a account) describe() string {
	switch a.kind {
	case refusedChanges:
		return "refused changes"
	case routineChanges:
		return "changes by " + a.api.String()
	}
	return "changes"
}

// credit returns the time in which an account gets its whole burst back.
func (k kind) credit() time.Duration {
	return time.Duration(allowances[k].burst / allowances[k].hourly * float64(time.Hour))
}

type balance struct {
	rate    budget.Rate
	missing int // dropped lines that are not reported yet
}

// budgets has the accounts. It is safe for concurrent use.
type budgets struct {
	report func(a account, missingLines int)

	mu       sync.Mutex
	balances map[account]*balance
	sweptAt  time.Time
	reporter *time.Timer // nil unless lines are missing
	isClosed bool
}

// spend reports whether an account can pay for a line. If not, it counts the line as missing.
func (bs *budgets) spend(a account, bytes int) bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	b := bs.balanceOf(a, time.Now())
	perSecond := allowances[a.kind].hourly / time.Hour.Seconds()
	wait := b.rate.Charge(int64(bytes), perSecond, a.kind.credit())
	if wait <= 0 {
		return true
	}
	b.rate.Charge(-int64(bytes), perSecond, a.kind.credit()) // a dropped line costs nothing
	b.missing++
	if bs.reporter == nil && !bs.isClosed {
		bs.reporter = time.AfterFunc(reportAfter, bs.reportMissing)
	}
	return false
}

func (bs *budgets) balanceOf(a account, now time.Time) *balance {
	if b := bs.balances[a]; b != nil {
		return b
	}
	if now.Sub(bs.sweptAt) >= time.Minute {
		bs.sweep(now)
	}
	if len(bs.balances) >= maxAccounts {
		a.host = "*"
	}
	if bs.balances == nil {
		bs.balances = map[account]*balance{}
	}
	if bs.balances[a] == nil {
		bs.balances[a] = new(balance)
	}
	return bs.balances[a]
}

func (bs *budgets) sweep(now time.Time) {
	bs.sweptAt = now
	maps.DeleteFunc(bs.balances, func(a account, b *balance) bool {
		return b.rate.Idle(a.kind.credit()) && b.missing == 0
	})
}

func (bs *budgets) reportMissing() {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.reporter != nil {
		bs.reporter.Stop()
		bs.reporter = nil
	}
	for a, b := range bs.balances {
		if b.missing > 0 {
			bs.report(a, b.missing)
			b.missing = 0
		}
	}
}

// close reports the missing lines now, and none later.
func (bs *budgets) close() {
	bs.mu.Lock()
	bs.isClosed = true
	bs.mu.Unlock()
	bs.reportMissing()
}
