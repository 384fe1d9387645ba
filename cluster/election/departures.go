package election

import (
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// A replica outside of the ISR may have committed records that all others have lost. It may have left the ISR a moment ago, or have
// been catching up. But a replica can fetch the records of a leader epoch only after the controller has told it of that epoch. So the
// partition's state notes the first epoch that began without the replica: its "departure". A log with a record of that epoch has
// everything that the replica can have.

// nextDepartures returns the departures of the next state. A change of the departures alone is not written to ZooKeeper.
func (p *Partition) nextDepartures(e Event, next zkmeta.PartitionState) (departures []zkmeta.Departure) {
	for _, id := range p.replicasAfter(e) {
		r := p.Replica(id)
		mayFetch := r.Registered && (!r.StopsFetching || slices.Contains(next.ISR, id))
		if mayFetch {
			continue
		}
		if d, found := p.State.DepartureOf(id); found {
			departures = append(departures, d)
		} else if next.LeaderEpoch > p.State.LeaderEpoch {
			departures = append(departures, zkmeta.Departure{Broker: id, LeaderEpoch: next.LeaderEpoch, BrokerEpoch: r.LastBrokerEpoch})
		}
	}
	return departures
}

// isBehind reports whether an absent replica provably has no committed record that the logs of the others lack. The proof must come
// from the log of another replica that had all committed records. The last records of any other one may belong to a fork that was never
// committed.
func (p *Partition) isBehind(absent int32) bool {
	d, found := p.State.DepartureOf(absent)
	hasLaterRecord := func(id int32) bool {
		return p.hasResponded(id) && p.isTrusted(id) && p.Logs[id].End.Epoch >= d.LeaderEpoch
	}
	return found && slices.ContainsFunc(p.Replicas, hasLaterRecord)
}
