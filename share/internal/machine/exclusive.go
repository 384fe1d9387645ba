package machine

import "github.com/gracchus-mq/gracchus/share/internal/member"

// ExclusiveNeed says whether and why the share-partition needs an exclusive delivery: one record for a member that holds no other.
// Extra means that a record gets a delivery beyond the limit. Abandoned means that a member has stopped without finishing its very
// first record.
//
// It returns the zero value if there is no such need, or if a fetch could get no record now.
func (m *Machine[F, A]) ExclusiveNeed(in Input) (need member.Need) {
	_, hasRecords, _ := m.NextFetchOffset(in)
	if !hasRecords {
		return need
	}
	// The errors of NextFetchOffset and prepareFetch are the same, and with an error hasRecords is false.
	end, _ := m.prepareFetch(in)
	_, need.Extra = m.queue.NextExtra(end, in.Rules)
	need.Abandoned = m.queue.HasAbandonedFirst()
	return need
}
