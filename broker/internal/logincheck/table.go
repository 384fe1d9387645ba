package logincheck

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cluster"
)

// loginTable remembers this broker's attempts to log in at the listeners of other brokers, and decides which are due again.
// It is safe for concurrent use.
type loginTable struct {
	mu     sync.Mutex
	byKey  map[key]login
	dialed map[cluster.Endpoint]bool // see noteDial; takeDue empties it
}

// key is a listener of another broker.
type key struct {
	broker   int32
	listener string
}

// login is the result of the attempts at a listener.
type login struct {
	epoch     int64                 // the other broker's epoch at the last attempt
	triedAt   time.Time             // when that attempt ended
	worked    bool                  // whether that attempt has succeeded
	wasDialed bool                  // noteDial was called for the listener since then
	failure   *diagnose.FailedLogin // the last failure, or nil if no attempt has failed since the last success
}

// noteDial notes that another part of this broker connects to an endpoint. It may do so because its login has failed, so the next
// attempt there is due sooner.
func (table *loginTable) noteDial(e cluster.Endpoint) {
	table.mu.Lock()
	defer table.mu.Unlock()
	table.dialed[e] = true
}

// takeDue returns the targets that need an attempt. recheck is the pause after a login that has worked.
func (table *loginTable) takeDue(targets []target, recheck time.Duration) (due []target) {
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, t := range targets {
		last := table.byKey[t.key]
		if table.dialed[t.endpoint] {
			last.wasDialed = true
			table.byKey[t.key] = last
		}
		pause := recheck
		if last.wasDialed || !last.worked {
			pause = retryTime
		}
		registeredAgain := last.epoch != t.epoch
		if registeredAgain || time.Since(last.triedAt) >= pause {
			due = append(due, t)
		}
	}
	clear(table.dialed)
	return due
}

// record stores the result of an attempt, and returns the listener's failure from before it, or nil. An attempt with a network error
// has neither worked nor a failure. It says nothing about the login, so the earlier failure stays.
func (table *loginTable) record(k key, result login) (before *diagnose.FailedLogin) {
	table.mu.Lock()
	defer table.mu.Unlock()
	before = table.byKey[k].failure
	if !result.worked && result.failure == nil {
		result.failure = before
	}
	table.byKey[k] = result
	return before
}

// keepOnly forgets the listeners of the brokers that are not in the set.
func (table *loginTable) keepOnly(brokers map[int32]bool) {
	table.mu.Lock()
	defer table.mu.Unlock()
	maps.DeleteFunc(table.byKey, func(k key, _ login) bool { return !brokers[k.broker] })
}

// failures returns the logins that fail, sorted by broker and listener.
func (table *loginTable) failures() (all diagnose.FailedLogins) {
	table.mu.Lock()
	defer table.mu.Unlock()
	for _, l := range table.byKey {
		if l.failure != nil {
			all = append(all, *l.failure)
		}
	}
	slices.SortFunc(all, func(a, b diagnose.FailedLogin) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.Listener, b.Listener))
	})
	return all
}
