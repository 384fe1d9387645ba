package console

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// This file ends the console's login sessions, and closes their Kafka clients. Closing a client can block. So while sessions.mu is
// held, clients are only detached from their sessions and collected in a list. closeAll closes them after the lock is released.

const (
	sessionIdle = time.Hour   // a login ends after this time without a request
	clientIdle  = time.Minute // a session's Kafka client is closed earlier, because it keeps some megabytes in a large cluster
	sweepEvery  = 20 * time.Second
	maxSessions = 1000
	maxClients  = 16 // above this number of open clients, idle ones are closed at once
)

func (all *sessions) end(s *session) {
	all.mu.Lock()
	idle := all.remove(s, nil)
	all.mu.Unlock()
	closeAll(idle)
}

func (all *sessions) close() {
	all.mu.Lock()
	all.closed = true
	var open []*kgo.Client
	for _, s := range all.byID {
		open = all.remove(s, open)
	}
	if all.sweeps != nil {
		all.sweeps.Stop()
		all.sweeps = nil
	}
	all.mu.Unlock()
	closeAll(open)
}

// sweep ends idle sessions and closes idle clients.
func (all *sessions) sweep() {
	all.mu.Lock()
	now := time.Now()
	var idle []*kgo.Client
	for id, s := range all.byID {
		if s.inUse > 0 {
			continue
		}
		if now.Sub(s.lastUsed) >= clientIdle {
			idle = s.detach(idle)
		}
		isUnusedAnonymous := id == anonymous && s.open == nil // it has no login to keep, and the next visitor creates it again
		if now.Sub(s.lastUsed) >= sessionIdle || isUnusedAnonymous {
			idle = all.remove(s, idle)
		}
	}
	if len(all.byID) == 0 || all.closed {
		all.sweeps = nil
	} else {
		all.sweeps.Reset(sweepEvery)
	}
	all.mu.Unlock()
	closeAll(idle)
}

// trim enforces maxSessions and maxClients. It ends the sessions, and detaches the clients, that have been idle longest.
// It returns the detached clients. The caller holds mu.
func (all *sessions) trim() (idle []*kgo.Client) {
	clients := 0
	for _, s := range all.byID {
		if s.open != nil {
			clients++
		}
	}
	if clients <= maxClients && len(all.byID) <= maxSessions {
		return nil
	}
	byUse := make([]*session, 0, len(all.byID))
	for _, s := range all.byID {
		if s.inUse == 0 {
			byUse = append(byUse, s)
		}
	}
	slices.SortFunc(byUse, func(a, b *session) int { return a.lastUsed.Compare(b.lastUsed) })
	for _, s := range byUse {
		if clients > maxClients && s.open != nil {
			idle = s.detach(idle)
			clients--
		}
		if len(all.byID) > maxSessions {
			idle = all.remove(s, idle)
		}
	}
	return idle
}

// remove ends a session, and appends its client to toClose. The caller holds mu.
func (all *sessions) remove(s *session, toClose []*kgo.Client) []*kgo.Client {
	s.ended = true
	delete(all.byID, s.id)
	return s.detach(toClose)
}

// detach takes the client from a session, and appends it to toClose. The caller holds sessions.mu.
func (s *session) detach(toClose []*kgo.Client) []*kgo.Client {
	if s.open == nil {
		return toClose
	}
	toClose = append(toClose, s.open)
	s.open = nil
	return toClose
}

func closeAll(clients []*kgo.Client) {
	for _, c := range clients {
		c.Close()
	}
}
