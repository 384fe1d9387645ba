package server

import (
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Budgets returns the usage of all limits of the server, under their names in the metrics.
func (s *Server) Budgets() []budget.Usage {
	all := []budget.Usage{
		s.overflow.usage("overflow_connections"), // the connections beyond the connection limits
		s.unauthenticated.frames.usage("login_packets"),
		// oversizedRequests counts the requests that exceeded MaxWorkBytes. That limit is for each request alone, so the amount in use is 0.
		s.oversizedRequests.Usage("one_request", s.cfg.MaxWorkBytes, 0),
		s.slotUsage(),
		s.fetchQueues.large.Usage("large_fetches"),
	}
	all = append(all, s.clientHandshakes.usages()...)
	all = append(all, s.brokerHandshakes.usages()...)
	all = append(all, s.clients.usages("client")...)
	return append(all, s.brokers.usages("broker")...)
}

// slotUsage reports two kinds of slots as one budget, named "handlers".
//
//   - A route may have only Route.MaxConcurrent slots. The report has the largest such limit, the largest number of slots in use, and
//     the sum of the waits.
//   - Clients that are suspected of not reading their responses share one slot for their fetches, nonReaders. The report adds only
//     how often (Full) and how long (Waited) they have waited for it.
func (s *Server) slotUsage() budget.Usage {
	const name = "handlers"
	nonReaders := s.fetchQueues.nonReaders.Usage(name)
	u := budget.Usage{Name: name, Full: nonReaders.Full, Waited: nonReaders.Waited}
	for _, slots := range s.handlerSlots() {
		u.Merge(slots.Usage(name))
	}
	return u
}

// handlerSlots returns the slots of all routes that have a limit. Each has separate slots for clients and for brokers.
func (s *Server) handlerSlots() (all []*budget.Slots) {
	for _, r := range s.routes {
		if r != nil && r.MaxConcurrent > 0 {
			all = append(all, r.clients.handling, r.brokers.handling)
		}
	}
	return all
}

// usages returns the usage of each budget, under a name that begins with prefix.
func (b *budgets) usages(prefix string) []budget.Usage {
	limits := b.fetchResponses.fetchLimits
	return []budget.Usage{
		b.frames.usage(prefix + "_requests"),
		b.work.Usage(prefix + "_work"),
		b.responses.usage(prefix + "_responses"),
		b.fetchResponses.usage(prefix + "_fetch_responses"),
		limits.fileShortages.Usage(prefix+"_fetch_files", limits.maxFiles, b.fetchResponses.openFiles.Load()),
		limits.buildShortages.Usage(prefix+"_fetches_at_once", limits.maxBuilding, limits.building.Load()),
	}
}
